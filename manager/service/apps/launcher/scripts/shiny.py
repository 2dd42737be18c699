app = ":".join(filter(None, [str(main), os.environ.get("MAIN_OBJECT")]))
execute("shiny", "run", "--host", "0.0.0.0", "--port", port, app)
