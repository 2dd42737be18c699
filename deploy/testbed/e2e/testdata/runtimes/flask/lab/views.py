from flask import Blueprint, redirect, url_for

pages = Blueprint("pages", __name__)


@pages.get("/")
def start():
    return f'<form method="post" action="{url_for(".count")}"><button>Count</button></form>'


@pages.post("/count")
def count():
    return redirect(url_for(".result"))


@pages.get("/result")
def result():
    return open("data/mice.txt").read().strip() + " mice"
