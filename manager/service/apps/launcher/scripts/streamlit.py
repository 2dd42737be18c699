execute("streamlit", "run", "--server.port", port, main)
