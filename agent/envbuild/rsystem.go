package envbuild

import (
	"regexp"
	"slices"
)

// rSystemRequirements maps words in the free text of a package's SystemRequirements to Conda packages. R itself brings
// the compilers, make, and the headers of curl, cairo, GSL, ICU and the image formats.
var rSystemRequirements = map[string]string{
	`cargo|rustc`: "rust", `cmake`: "cmake", `fftw3?`: "fftw", `fontconfig`: "fontconfig", `freetype2?`: "freetype",
	`fribidi`: "fribidi", `gdal`: "libgdal-core", `geos`: "geos", `glpk`: "glpk", `gmp`: "gmp", `harfbuzz`: "harfbuzz",
	`hdf5`: "hdf5", `imagemagick`: "imagemagick", `jags`: "jags", `java|jdk`: "openjdk", `git2`: "libgit2",
	`mariadb|mysql`: "mariadb-connector-c", `mpfr`: "mpfr", `netcdf`: "libnetcdf", `nlopt`: "nlopt",
	`odbc|unixodbc`: "unixodbc", `openssl`: "openssl", `pandoc`: "pandoc", `poppler`: "poppler", `pq`: "libpq",
	`proj`: "proj", `protobuf`: "libprotobuf", `rsvg2?`: "librsvg", `sodium`: "libsodium", `udunits-?2?`: "udunits2",
	`uv`: "libuv", `webp`: "libwebp", `xml2`: "libxml2", `xslt`: "libxslt", `zmq|zeromq`: "zeromq",
}

// rHeaders has the packages with the headers and pkg-config files of libraries that conda-forge has split.
var rHeaders = map[string][]string{
	"libxml2":    {"libxml2-devel"},
	"libxml2-16": {"libxml2-devel"},
	"cairo":      {"expat", "glib", "xorg-xorgproto"},
	"fontconfig": {"expat"},
	"harfbuzz":   {"expat", "glib"},
}

// rCompileTools are needed by so many packages that few declare them. R's own linker flags name xz.
var rCompileTools = []string{"pkg-config", "zlib", "xz"}

// rRuntimeLibraries come with R, in the versions that fit its compilers.
var rRuntimeLibraries = regexp.MustCompile(`^(_|r-|bioconductor-|lib(gcc|stdcxx|gfortran|cxx|blas|lapack))`)

// rLibraries returns the Conda packages that a source package probably needs. depends is that of its binary, if any.
func rLibraries(d rDescription, depends []string) (names []string) {
	for _, spec := range depends {
		if name := specName(spec); !rRuntimeLibraries.MatchString(name) {
			names = append(names, name)
		}
	}
	for words, name := range rSystemRequirements {
		if text := d["SystemRequirements"]; text != "" &&
			regexp.MustCompile(`(?i)\b(lib)?(`+words+`)\b`).MatchString(text) {
			names = append(names, name)
		}
	}
	for _, name := range names {
		names = append(names, rHeaders[name]...)
	}
	if d.compiles() {
		names = append(names, rCompileTools...)
	}
	slices.Sort(names)
	return slices.Compact(names)
}
