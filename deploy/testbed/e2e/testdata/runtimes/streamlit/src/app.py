import streamlit as st

import colony

if st.button("Count"):
    st.write(colony.describe())
