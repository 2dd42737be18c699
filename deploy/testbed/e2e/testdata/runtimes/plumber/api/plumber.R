#* @get /
#* @serializer html
function() '<form action="count"><button>Count</button></form>'

#* @get /count
#* @serializer text
function() paste(readLines("mice.txt"), "mice")
