from flask import Flask

from .views import pages


def assemble():
    site = Flask(__name__)
    site.register_blueprint(pages)
    return site
