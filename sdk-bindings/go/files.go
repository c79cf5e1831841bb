package quorate

import (
	"os"
	"path/filepath"
)

// absolute returns a path that stays right when the program changes its working directory.
func absolute(path string) string {
	if whole, err := filepath.Abs(path); err == nil && path != "" {
		return whole
	}
	return path
}

// isRegularFile tells whether a file can be read again. A pipe would block.
func isRegularFile(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular()
}
