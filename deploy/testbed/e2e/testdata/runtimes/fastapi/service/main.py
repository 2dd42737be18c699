from fastapi import FastAPI, Request, WebSocket
from fastapi.responses import HTMLResponse

from .colony import size

api = FastAPI()


@api.get("/", response_class=HTMLResponse)
def start(request: Request):
    return f"""<button>Count</button><p></p><script>
document.querySelector("button").onclick = () => {{
  new WebSocket("{request.url_for("count")}").onmessage = (m) => document.querySelector("p").append(m.data);
}};
</script>"""


@api.websocket("/count")
async def count(socket: WebSocket):
    await socket.accept()
    await socket.send_text(f"{size} mice")
    await socket.close()
