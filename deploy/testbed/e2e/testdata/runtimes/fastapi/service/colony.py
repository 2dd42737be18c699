size = 42
