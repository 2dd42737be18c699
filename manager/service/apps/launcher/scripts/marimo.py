prefix = ["--base-url", root_path] if root_path else []
execute("marimo", "run", main, "--host", "0.0.0.0", "--port", port, "--headless", "--no-token", *prefix)
