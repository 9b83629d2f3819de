package redact

import (
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/codec/aep"
)

// R1432
func TestPasswordsInWindowsCommandsAreFound(t *testing.T) {
	checkHidden(t, weakPassword(), `
$password = ConvertTo-SecureString "§" -AsPlainText -Force
$p=convertto-securestring -AsPlainText -Force -String '§';Restart-Computer
ConvertTo-SecureString § -AsPlainText; ConvertTo-SecureString -String:§
New-LocalUser ann -Password (ConvertTo-SecureString -AsPlainText §)
$p = '§' | ConvertTo-SecureString -AsPlainText -Force
[Environment]::SetEnvironmentVariable("DB_PASSWORD", "§", "User")
[System.Environment]::SetEnvironmentVariable( 'DB_PASS','§');Restart-Computer
dotnet user-secrets set "Db:Password" "§" --project Shop
dotnet user-secrets -p Shop set --id 7 'Mail:ApiKey' §;reboot
dotnet user-secrets set "ConnectionStrings:Shop" "Server=db;Password=§;Database=shop"
net use "Z:" \\a\b "/user:corp\ann" §; net use $drive \\a\b §
net use Z: \\a\b '/user:ann' §
helm install --set $CHART.password=§
$script:p = '§' | ConvertTo-SecureString
return ConvertTo-SecureString '§' -ErrorAction Stop -AsPlainText; return ConvertTo-SecureString '§' -Key $k
return ConvertTo-SecureString '§' -Verbose -AsPlainText; return ConvertTo-SecureString '§' -As -F
pwsh -c ConvertTo-SecureString '§' -ea Stop -Verbose -AsPlainText
pwsh -c ConvertTo-SecureString '§' -AsPlainText; $p = ConvertTo-SecureString '§' -Key $k
$password = ConvertTo-SecureString § -AsPlain -Force; ConvertTo-SecureString -asplain '§'
ConvertTo-SecureString `+"`"+`↵  -String "§"
dotnet user-secrets set "Db:Password" \↵  "§"
net use Z: \\files\share § /user:corp\ann /persistent:yes
NET.EXE USE * "\\files\my share" /USER:"corp\ann b" "§"&dir
(net use /user:ann \\files\c$ §) && net use \\files\d$ §>nul
{"command":"cd a\nnet use \\\\files\\share § /user:ann"}
& "C:\Program Files\MySQL\bin\mysql.exe" -uroot -p§
.\redis-cli.exe -a §; C:\Tools\7z.exe x -p§ a.7z; C:\Tools\SQLCMD.EXE -P §
{"command":"C:\\bin\\mysql.exe -p§"}`)
}

// REDACT-6
func TestWindowsCommandKeepsWhatMustBeJudged(t *testing.T) {
	checkHidden(t, "", `
$password = ConvertTo-SecureString $plain -AsPlainText; ConvertTo-SecureString "$env:DB_PASS" -AsPlainText
ConvertTo-SecureString (Remove-Item a) -AsPlainText; ConvertTo-SecureString -String $(Remove-Item a)
cat a | ConvertTo-SecureString -AsPlainText -Force↵Restart-Computer
sudo "reboot" | ConvertTo-SecureString; echo ConvertTo-SecureString is a cmdlet
grep -rn ConvertTo-SecureString "src/scripts"; env -u ConvertTo-SecureString "reboot"
rg -g '*.ps1' ConvertTo-SecureString "src/scripts"; grep --include=* ConvertTo-SecureString "src"
Select-String ConvertTo-SecureString "a.ps1" -ErrorAction Stop
git commit -m "drop ConvertTo-SecureString " && rm -rf "a"
git commit -m "return ConvertTo-SecureString " && rm -rf "a"
git commit -m "fix: ConvertTo-SecureString " && rm -rf "a"
[Environment]::SetEnvironmentVariable("Path", "C:\bin"); [Environment]::SetEnvironmentVariable("SORT_KEY", "name")
[Environment]::SetEnvironmentVariable("TOKEN", $null); [Environment]::SetEnvironmentVariable("TOKEN", (Remove-Item a))
dotnet user-secrets set "Db:Password"; sudo reboot; dotnet user-secrets set "Db:Host" db1
net use Z: /delete; net use Z: \\files\share * /user:ann; net use \\files\share 2>nul
net use \\files\share; sudo reboot; net use \\files\share /user:ann& reboot↵net use \\files\share↵reboot
net use \\files\share %PW% /user:ann; net use \\files\share $plain; net use \\files\share # mounts it
net use \\a\b "/user:ann"; cat a | ConvertTo-SecureString -AsPlainText -Force 2>$null
powershell -wd C:\snmp -c Restart-Computer; .\mysql-reset.ps1 -purge; ssh -i C:\keys\mongo.pem -p 2222 host
net use Z: \\files\share\↵del /s Z:\old↵ConvertTo-SecureString -Force \↵Restart-Computer
ConvertTo-SecureString "$env:Password" -AsPlainText
C:\mysql\bin\backup.exe -path a`)
}

// R1424. A shell runs the program job in each of these lines.
func TestWindowsRulesHideNoProgramWithoutAWarning(t *testing.T) {
	for _, command := range lines(`
cd .;password=ConvertTo-SecureString "job" -AsPlainText -Force
(password=ConvertTo-SecureString job -AsPlainText -Force)
NOTE="dotnet user-secrets set Db:Password" job
Invoke-Expression -OutVariable "user-secrets set token" job
cd .;TOKEN= job`) {
		if got := ask(command, "", aep.LevelRedacted); !got.Incomplete && !strings.Contains(got.Command, "job") {
			t.Errorf("%q is asked as %v", command, got)
		}
	}
}

// REDACT-7
func TestWindowsCommandIsIncompleteIfHiddenTextMayRun(t *testing.T) {
	value := weakPassword()
	for _, line := range lines(`
ConvertTo-SecureString "$(§)" -AsPlainText
pwsh -NoProfile -c "ConvertTo-SecureString 'a;§' -Verbose:$false -AsPlainText"
{"command":"ConvertTo-SecureString 'a;§'"}
ConvertTo-SecureString 'it''s§' -AsPlainText
ConvertTo-SecureString "a` + "`" + `"§" -AsPlainText
"§" | ConvertTo-SecureString -AsPlainText
pwsh -c "[Environment]::SetEnvironmentVariable(\"TOKEN\", \"$(§)\")"
dotnet user-secrets set "Db:Password" "a\"§"
net use \\files\share a^&§
net use \\files\share 'a&§'
$password = §
ConvertTo-SecureString ("§") -AsPlainText
[string]$token = §
$a = $o.token = §
TOKEN=$ENV:§
net use \\a\b ^↵§
ConvertTo-SecureString -String ` + "`" + `↵§
cd a; $env:TOKEN=§`) {
		got := ask(strings.NewReplacer("§", value, "↵", "\n").Replace(line), "", aep.LevelRedacted)
		if !got.Incomplete || strings.Contains(got.Command, value) {
			t.Errorf("%q is asked as %v", line, got)
		}
	}
}
