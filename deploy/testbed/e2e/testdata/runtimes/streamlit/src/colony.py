def describe():
    return open("mice.txt").read().strip() + " mice"
