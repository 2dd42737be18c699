import gradio

# The options of launch() stay, such as its login and theme, except those that say where it listens.
def serve(app, *_, launch=gradio.Blocks.launch, **options):
    options.update(server_name="0.0.0.0", server_port=int(port), root_path=root_path, share=False, inbrowser=False,
                   prevent_thread_lock=True, ssr_mode=False, ssl_keyfile=None, ssl_certfile=None)
    known = inspect.signature(launch).parameters
    launch(app, **{name: value for name, value in options.items() if name in known or value})
    app.block_thread()
    sys.exit()

gradio.Blocks.launch = serve
names = load(as_script=True)
blocks = [one for one in names.values() if isinstance(one, gradio.Blocks)]  # the last one contains the others
serve(blocks[-1] if blocks else find(gradio.Blocks, names) or fail("Gradio"))
