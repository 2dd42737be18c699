import os, re, sys, tempfile
from pathlib import Path

top, port = Path.cwd(), os.environ["CONTAINER_PORT"]
main, root_path = top / os.environ["MAIN_FILE"], "__KIOSC_ROOT_PATH__"

def execute(*arguments):
    os.execvp(sys.executable, [sys.executable, "-m", *map(str, arguments)])

if top == Path("/"):  # only deployed code changes the working directory
    os.chdir(tempfile.mkdtemp())
    Path("index.html").write_text("This app has no code yet. Deploy a folder to it.")
    execute("http.server", port)

# Start in the folder in which most of the relative paths in the code exist. The top one wins a tie.
folders = [folder for folder in main.parents if folder == top or top in folder.parents]
if len(folders) > 1:
    code = "".join(file.read_text(errors="replace") for file in main.parent.glob("*.py") if file.is_file())
    paths = set(re.findall(r"(?<=[\x22\x27])((?:\.\.?/)*\w[\w ./-]*)(?=[\x22\x27{*])", code))
    os.chdir(max(reversed(folders), key=lambda folder: sum(os.path.exists(folder / path) for path in paths)))

# The modules of a package must not hide those of Python, so its own folder is not searched first.
first = [str(folder) for folder in folders if folder == top or not (folder / "__init__.py").exists()]
os.environ["PYTHONPATH"] = os.pathsep.join(filter(None, [*first, os.environ.get("PYTHONPATH")]))
os.environ["PATH"] = "/kiosc-deps/bin:" + os.environ["PATH"]
