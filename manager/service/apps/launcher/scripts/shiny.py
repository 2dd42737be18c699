execute("shiny", "run", "--host", "0.0.0.0", "--port", port, main)
