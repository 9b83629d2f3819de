package platform

import "golang.org/x/sys/windows"

// FreeBytes returns the space that this user can still fill on a directory's volume.
func FreeBytes(dir string) (int64, error) {
	name, err := windows.UTF16PtrFromString(dir)
	if err != nil {
		return 0, err
	}
	var free uint64
	err = windows.GetDiskFreeSpaceEx(name, &free, nil, nil)
	return int64(min(free, 1<<60)), err
}
