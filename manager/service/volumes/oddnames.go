package volumes

import (
	"kiosc/cluster/human"
	"kiosc/cluster/msg"
	"kiosc/cluster/transfer"
)

// nameWarning explains the odd names of an upload. It is only for the uploader, because a volume can be personal.
func nameWarning(odd transfer.OddNames) msg.Text {
	shown := func(name string) string { return human.Truncate(name, transfer.MaxOddName) } // agents are not trusted
	var warnings []msg.Text
	if odd.Decomposed != "" {
		warnings = append(warnings, msg.New("Names such as %s have separate accents (Unicode NFD), as on macOS, so "+
			"apps do not find them by their typed names. Upload the folder with kiosc volume put on a Mac, or convert "+
			"the names with convmv --nfc.", shown(odd.Decomposed)))
	}
	if odd.NotUTF8 != "" {
		warnings = append(warnings, msg.New("Names such as %s are not in UTF-8, so apps do not find them by their "+
			"typed names. Create the archive with tar --format=pax, or convert the names with convmv.",
			shown(odd.NotUTF8)))
	}
	if odd.Backslash != "" {
		warnings = append(warnings, msg.New("Names such as %s contain a backslash, which does not separate folders "+
			"on Linux.", shown(odd.Backslash)))
	}
	if odd.AppleDouble != "" {
		warnings = append(warnings, msg.New("Files such as %s are macOS metadata, which apps can mistake for data. "+
			"To omit them, run tar with COPYFILE_DISABLE=1, or dot_clean on the folder.", shown(odd.AppleDouble)))
	}
	return msg.Join(" ", warnings...)
}
