import uvicorn
from fastapi import FastAPI

def serve(app, *_, factory=False, run=uvicorn.run, **__):
    run(app, factory=factory, host="0.0.0.0", port=int(port), root_path=root_path, forwarded_allow_ips="*")
    sys.exit()

uvicorn.run = serve  # for scripts that start the server themselves
serve(find(FastAPI, load()) or find(FastAPI, load(as_script=True)) or fail("FastAPI"))
