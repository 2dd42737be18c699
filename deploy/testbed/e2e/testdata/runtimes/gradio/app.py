import gradio as gr

with gr.Blocks() as page:
    result = gr.Markdown()
    gr.Button("Count").click(lambda: f"{6 * 7} mice", outputs=result)

page.launch(share=True, server_port=9999)
