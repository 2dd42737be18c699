from flask import Flask

Flask.run = serve  # for scripts that start the server themselves
if importlib.util.find_spec("dash"):
    prefix_dash(keep_path=True)
serve(find(Flask, load()) or find(Flask, load(as_script=True)) or fail("Flask"))
