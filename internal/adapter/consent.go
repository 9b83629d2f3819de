package adapter

// Answer is what the user has said to a question on a terminal.
type Answer string

// The answers. The zero value is none yet.
const (
	Yes Answer = "yes"
	No  Answer = "no"
)

// Consent holds the user's answers about one relay (R2140). They are kept apart
// from the settings of flags, so that they cannot apply to another relay, not even
// in a version that does not know them.
type Consent struct {
	URL     string `json:"url"`
	Content Answer `json:"content,omitempty"` // capture at the level redacted
	Say     Answer `json:"say,omitempty"`
}

// Answers returns the consent for the relay of the settings.
func (s Settings) Answers() Consent {
	if s.Consent.URL != s.URL {
		return Consent{URL: s.URL}
	}
	return s.Consent
}

// CaptureByFlag reports whether a flag has decided Capture. Earlier versions did
// not record a flag that gave the default.
func (s Settings) CaptureByFlag() bool {
	return s.CaptureGiven || s.Capture != DefaultSettings().Capture
}

// SayByFlag reports whether a flag has decided AllowSay.
func (s Settings) SayByFlag() bool { return s.AllowSayGiven || s.AllowSay }

// InEffect returns the settings with the user's answers applied. Do not save them.
func (s Settings) InEffect() Settings {
	if !s.CaptureByFlag() && s.Answers().Content == Yes {
		s.Capture = "redacted"
	}
	if !s.SayByFlag() && s.Answers().Say == Yes {
		s.AllowSay = true
	}
	return s
}

// SendsContent reports whether the capture level lets prompts and messages leave.
func (s Settings) SendsContent() bool { return s.Capture == "redacted" || s.Capture == "full" }

// contentByConsent reports whether only a yes lets content go to the relay.
func (s Settings) contentByConsent() bool { return !s.CaptureGiven && s.Answers().Content == Yes }
