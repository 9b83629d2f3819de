package platform

import (
	"errors"
	"io/fs"
	"slices"
	"unsafe"

	"golang.org/x/sys/windows"
)

// publicGroups are the groups that every local user belongs to.
var publicGroups = []windows.WELL_KNOWN_SID_TYPE{
	windows.WinWorldSid, windows.WinBuiltinUsersSid, windows.WinAuthenticatedUserSid, windows.WinInteractiveSid,
}

// MakePrivate restricts a new file or directory to the user, the system and the
// administrators. Files created in the directory inherit that. It does nothing
// on a file system without access control lists.
func MakePrivate(path string) error {
	user, err := windows.GetCurrentProcessToken().GetTokenUser()
	if err != nil {
		return err
	}
	const fullAccess = "(A;OICI;FA;;;"
	descriptor, err := windows.SecurityDescriptorFromString(
		"D:P" + fullAccess + user.User.Sid.String() + ")" + fullAccess + "SY)" + fullAccess + "BA)")
	if err != nil {
		return err
	}
	list, _, err := descriptor.DACL()
	if err != nil {
		return err
	}
	err = windows.SetNamedSecurityInfo(path, windows.SE_FILE_OBJECT,
		windows.DACL_SECURITY_INFORMATION|windows.PROTECTED_DACL_SECURITY_INFORMATION, nil, nil, list, nil)
	if err != nil && !errors.Is(err, errors.ErrUnsupported) {
		return &fs.PathError{Op: "set permissions of", Path: path, Err: err}
	}
	return nil
}

// Exposure says why all users can read a file and how to fix that. It returns ""
// if access is granted only to particular accounts.
func Exposure(path string) (string, error) {
	descriptor, err := windows.GetNamedSecurityInfo(path, windows.SE_FILE_OBJECT, windows.DACL_SECURITY_INFORMATION)
	if err != nil {
		return "", &fs.PathError{Op: "read permissions of", Path: path, Err: err}
	}
	var list *windows.ACL
	if descriptor != nil {
		list, _, _ = descriptor.DACL() // nil if there is none
	}
	if list == nil {
		return "has no access control list; move it to an NTFS drive", nil
	}
	for i := range uint32(list.AceCount) {
		var entry *windows.ACCESS_ALLOWED_ACE
		if err := windows.GetAce(list, i, &entry); err != nil {
			return "", err
		}
		if letsEveryoneRead(entry) {
			return "is readable by all users; remove their access under Properties > Security", nil
		}
	}
	return "", nil
}

func letsEveryoneRead(entry *windows.ACCESS_ALLOWED_ACE) bool {
	const read = windows.FILE_READ_DATA | windows.GENERIC_READ | windows.GENERIC_ALL
	return entry.Header.AceType == windows.ACCESS_ALLOWED_ACE_TYPE && entry.Mask&read != 0 &&
		slices.ContainsFunc(publicGroups, (*windows.SID)(unsafe.Pointer(&entry.SidStart)).IsWellKnown)
}
