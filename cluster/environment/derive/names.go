package derive

import (
	"regexp"
	"strings"

	"kiosc/cluster/environment"
)

// standardModules are those of any Python from 3.8 on.
var standardModules = set(`__future__ __main__ _thread abc aifc annotationlib antigravity argparse array ast asynchat
	asyncio asyncore atexit audioop base64 bdb binascii bisect builtins bz2 cProfile calendar cgi cgitb chunk cmath cmd
	code codecs codeop collections colorsys compileall compression concurrent configparser contextlib contextvars copy
	copyreg crypt csv ctypes curses dataclasses datetime dbm decimal difflib dis distutils doctest email encodings
	ensurepip enum errno faulthandler fcntl filecmp fileinput fnmatch fractions ftplib functools gc genericpath getopt
	getpass gettext glob graphlib grp gzip hashlib heapq hmac html http idlelib imaplib imghdr imp importlib inspect io
	ipaddress itertools json keyword lib2to3 linecache locale logging lzma mailbox mailcap marshal math mimetypes mmap
	modulefinder msilib msvcrt multiprocessing netrc nis nntplib nt ntpath nturl2path numbers opcode operator optparse
	os ossaudiodev pathlib pdb pickle pickletools pipes pkgutil platform plistlib poplib posix posixpath pprint profile
	pstats pty pwd py_compile pyclbr pydoc pyexpat queue quopri random re readline reprlib resource rlcompleter runpy
	sched secrets select selectors shelve shlex shutil signal site smtpd smtplib sndhdr socket socketserver spwd sqlite3
	sre_compile sre_constants sre_parse ssl stat statistics string stringprep struct subprocess sunau symtable sys
	sysconfig syslog tabnanny tarfile telnetlib tempfile termios textwrap this threading time timeit tkinter token
	tokenize tomllib trace traceback tracemalloc tty turtle types typing unicodedata unittest urllib uu uuid venv
	warnings wave weakref webbrowser winreg winsound wsgiref xdrlib xml xmlrpc zipapp zipfile zipimport zlib zoneinfo`)

// backports are standard modules that also have a maintained package of the same name.
var backports = set("configparser")

// notInstallable are packages that "pip freeze" lists on Windows, macOS, Ubuntu or in Conda, but that PyPI does not
// have for Linux.
var notInstallable = regexp.MustCompile(`^(pkg-resources|py(pi)?win32|pywinpty|wincertstore|windows-curses|` +
	`winloop|winrt-.*|twisted-iocpsupport|pyreadline3?|python-magic-bin|tensorflow-(intel|metal)|appnope|` +
	`appscript|pyobjc.*|python-apt|distro-info|command-not-found|ubuntu-.*|unattended-upgrades|conda(-(build|` +
	`env|token|verify|libmamba-solver|content-trust|repo-cli))?|anaconda-.*|libmambapy|menuinst|` +
	`navigator-updater|clyent|mkl-(fft|random|service))$`)

// aliases are names that people declare, but under which PyPI has nothing or a package that refuses to install.
var aliases = table(`sklearn=scikit-learn skimage=scikit-image pil=pillow cv2=opencv-python-headless yaml=pyyaml
	tensorflow-macos=tensorflow pytorch=torch dateutil=python-dateutil`)

// distributions has the modules whose distribution has another name. The first is installed; any of them can be
// declared.
var distributions = table(`Bio=biopython,bio BioSQL=biopython sklearn=scikit-learn skimage=scikit-image skbio=scikit-bio
	sksurv=scikit-survival skopt=scikit-optimize skmisc=scikit-misc allel=scikit-allel imblearn=imbalanced-learn
	cv2=opencv-python-headless,opencv-python,opencv-contrib-python,opencv-contrib-python-headless,opencv,py-opencv
	PIL=pillow yaml=pyyaml bs4=beautifulsoup4,bs4 dateutil=python-dateutil dotenv=python-dotenv,dotenv docx=python-docx
	pptx=python-pptx fitz=pymupdf umap=umap-learn mpl_toolkits=matplotlib pylab=matplotlib pkg_resources=setuptools
	attr=attrs jwt=pyjwt jose=python-jose Crypto=pycryptodome,pycrypto Cryptodome=pycryptodomex OpenSSL=pyopenssl
	serial=pyserial magic=python-magic slugify=python-slugify multipart=python-multipart git=gitpython github=pygithub
	MySQLdb=mysqlclient mysql=mysql-connector-python,mysql-connector psycopg2=psycopg2-binary,psycopg2 bson=pymongo
	gridfs=pymongo ldap=python-ldap zmq=pyzmq websocket=websocket-client socketio=python-socketio grpc=grpcio
	igraph=igraph,python-igraph community=python-louvain Levenshtein=levenshtein,python-levenshtein osgeo=gdal
	shapefile=pyshp pywt=pywavelets OpenGL=pyopengl cairo=pycairo ffmpeg=ffmpeg-python libarchive=libarchive-c
	faiss=faiss-cpu,faiss-gpu,faiss scvi=scvi-tools biolib=pybiolib vcf=pyvcf3,pyvcf RNA=viennarna BCBio=bcbio-gff
	primer3=primer3-py rdkit=rdkit,rdkit-pypi pymol=pymol-open-source pdfminer=pdfminer-six functional=pyfunctional
	st_aggrid=streamlit-aggrid annotated_text=st-annotated-text speech_recognition=speechrecognition ruamel=ruamel-yaml
	ibis=ibis-framework googleapiclient=google-api-python-client tensorflow=tensorflow,tensorflow-cpu,tensorflow-gpu
	torch=torch,pytorch tables=tables,pytables markdown_it=markdown-it-py snowflake=snowflake-connector-python
	google.protobuf=protobuf google.auth=google-auth google.oauth2=google-auth google.generativeai=google-generativeai
	google.genai=google-genai google.cloud.storage=google-cloud-storage google.cloud.bigquery=google-cloud-bigquery
	posit=posit-sdk azure.identity=azure-identity azure.storage.blob=azure-storage-blob`)

// namespaces are shared by many distributions, so their own name says nothing.
var namespaces = set("google azure backports jaraco zope")

// distribution returns the name under which a module is probably published, or "".
func distribution(module string) string {
	parts := strings.Split(module, ".")
	for n := min(len(parts), 3); n > 0; n-- {
		if known := distributions[strings.Join(parts[:n], ".")]; known != nil {
			return known[0]
		}
	}
	if namespaces[parts[0]] {
		return ""
	}
	return normalize(parts[0])
}

func wellKnown(module string) bool {
	name := distribution(module)
	_, compiled := wheels[name]
	return compiled || distributions[module] != nil || brings[environment.Python][name] != nil
}

var nameAffixes = regexp.MustCompile(`^(python-|py-?)|-(python|py|sdk|binary|base|cpu|headless)$`)

// sameImport returns what distribution could return for the modules of a declared package.
func sameImport(declared string) []string {
	names := []string{nameAffixes.ReplaceAllString(declared, "")}
	for _, known := range distributions {
		for _, name := range known {
			if name == declared {
				names = append(names, known[0])
			}
		}
	}
	return names
}

// impliedByPythonCall has the optional dependencies that methods of pandas and Plotly need.
var impliedByPythonCall = table(`read_excel=openpyxl to_excel=openpyxl ExcelWriter=openpyxl ExcelFile=openpyxl
	read_parquet=pyarrow to_parquet=pyarrow read_feather=pyarrow read_hdf=tables read_html=lxml to_markdown=tabulate
	background_gradient=matplotlib write_image=kaleido`)

// brings has the dependencies of popular packages that apps use without declaring them. It only avoids warnings and
// needless entries, so it lists what all common versions need.
var brings = map[environment.Ecosystem]map[string][]string{
	environment.Python: table(`streamlit=pandas,altair,pillow,pyarrow,requests,pydeck,click,tornado,packaging,protobuf
		pandas=numpy,python-dateutil dash=flask,plotly flask=werkzeug,jinja2,click,itsdangerous,markupsafe
		fastapi=starlette,pydantic shiny=htmltools,starlette gradio=fastapi,pandas,pillow,httpx,pyyaml
		panel=bokeh,param,pandas bokeh=numpy,pillow,jinja2,tornado matplotlib=numpy,pillow matplotlib-base=matplotlib
		seaborn=matplotlib,pandas scipy=numpy scikit-learn=scipy,joblib scikit-image=scipy,pillow,imageio
		statsmodels=scipy,pandas scanpy=anndata,seaborn,scikit-learn,h5py,statsmodels anndata=pandas,scipy,h5py
		biopython=numpy requests=urllib3,certifi celery=kombu jupyterlab=ipython voila=ipython
		bqplot=ipywidgets ipyleaflet=ipywidgets ipywidgets=ipython,traitlets plotly=packaging altair=jinja2`),
	environment.R: table(`shiny=htmltools,jsonlite,promises,later,rlang,R6 rmarkdown=knitr,htmltools,yaml
		tidyverse=dplyr,forcats,ggplot2,haven,httr,jsonlite,lubridate,magrittr,purrr,readr,readxl,stringr,tibble,tidyr
		ggplot2=scales,tibble dplyr=magrittr,tibble,tidyselect,glue golem=config rhino=box,config,logger`),
}
