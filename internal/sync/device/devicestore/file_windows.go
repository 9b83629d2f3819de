package devicestore

import (
	"errors"
	"os"
	"syscall"
)

// fileNumber returns the file index, which a rename keeps and a copy does not.
func fileNumber(path string) (int64, error) {
	f, err := os.Open(path)
	if err != nil {
		return 0, err
	}
	var info syscall.ByHandleFileInformation
	err = syscall.GetFileInformationByHandle(syscall.Handle(f.Fd()), &info)
	return int64(info.FileIndexHigh)<<32 | int64(info.FileIndexLow), errors.Join(err, f.Close())
}
