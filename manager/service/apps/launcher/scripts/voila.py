execute("voila", main, "--no-browser", "--Voila.ip=0.0.0.0", "--port=" + port, "--base_url=" + root_path + "/",
        "--MappingKernelManager.cull_idle_timeout=600")  # the kernel of a closed page would run forever
