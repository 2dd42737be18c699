import importlib, importlib.util, inspect, runpy

# Import the main file as part of its package, so that relative imports work.
dots = re.findall(r"(?m)^\s*from (\.+)", main.read_text(errors="replace"))
base = main.parents[max(map(len, dots), default=0)]
while top in base.parents and (base / "__init__.py").exists():
    base = base.parent
module = ".".join(main.relative_to(base).with_suffix("").parts).replace(".__init__", "")
sys.path[:1] = [str(base), *first]
sys.path.append(str(main.parent))
sys.argv = [str(main)]

def load(as_script=False):
    if "." in main.stem or as_script and base == main.parent:
        return runpy.run_path(str(main), run_name="__main__" if as_script else main.stem)
    if as_script:
        return runpy.run_module(module, run_name="__main__", alter_sys=True)
    return vars(importlib.import_module(module))

def find(kind, names):
    def holds(value):  # such as middleware
        return callable(value) and any(isinstance(one, kind) for one in getattr(value, "__dict__", {}).values())
    chosen = names.get(os.environ.get("MAIN_OBJECT"))  # by the entry point of a publishing client
    if chosen is not None:
        return chosen() if inspect.isfunction(chosen) else chosen
    for name in "application", "app":
        if isinstance(names.get(name), kind) or holds(names.get(name)):
            return names[name]
    apps = [one for one in names.values() if isinstance(one, kind)]
    mounted = [getattr(route, "app", None) for one in apps for route in getattr(one, "routes", [])]
    for one in apps:
        if one not in mounted:
            return one
    # A factory needs no arguments, and has a usual name or mentions the class.
    for name, one in names.items():
        if inspect.isfunction(one) and one.__code__.co_argcount == len(one.__defaults__ or ()) and (
                re.fullmatch("(create|make|build|get)_app(lication)?", name) or kind.__name__ in one.__code__.co_names):
            made = one()
            if isinstance(made, kind) or holds(made):
                return made

def fail(kind):
    sys.exit(f"{main.name} has no {kind} app. Create it at module level, or choose another main file.")
