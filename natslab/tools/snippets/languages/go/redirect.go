// This file is compiled into a snippet's copy of nats.go, whose Options.Connect calls natslabConnect.
// It reaches newer fields by reflection, so that it compiles with every version.

package nats

import (
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"reflect"
	"strings"
	"sync"
	"time"
)

type natslabSettings struct {
	URL   string
	Users []string
	Ports []int
}

var (
	natslabJSON                     = os.Getenv("NATSLAB_SNIPPET") // before the program can change it
	natslabTold, natslabConnections sync.Map
)

// natslabDialer also catches the servers that a program adds after it has connected.
type natslabDialer string

func (lab natslabDialer) Dial(string, string) (net.Conn, error) {
	return net.DialTimeout("tcp", string(lab), DefaultTimeout)
}

// natslabClear resets the named options, and returns whether any was set.
func natslabClear(o *Options, names string) (wasSet bool) {
	for _, name := range strings.Fields(names) {
		if field := reflect.ValueOf(o).Elem().FieldByName(name); field.IsValid() && !field.IsZero() {
			field.Set(reflect.Zero(field.Type()))
			wasSet = true
		}
	}
	return
}

// natslabReadServers returns the hosts and schemes of the addresses, and moves their login to the options.
func natslabReadServers(o *Options) (hosts []string, schemes map[string]bool) {
	schemes = map[string]bool{}
	for _, address := range append([]string{o.Url}, o.Servers...) {
		if end := strings.Index(address, "://"); end >= 0 {
			schemes[address[:end]] = true
			address = address[end+3:]
		}
		if parsed, err := url.Parse("nats://" + address); err == nil && parsed.User != nil {
			if password, isSet := parsed.User.Password(); isSet {
				o.User, o.Password = parsed.User.Username(), password
			} else {
				o.Token = parsed.User.Username()
			}
		}
		if address != "" {
			hosts = append(hosts, address[strings.LastIndex(address, "@")+1:])
		}
	}
	if hosts == nil {
		hosts = []string{"127.0.0.1:4222"}
	}
	return
}

func natslabIsLab(hosts []string, lab natslabSettings) bool {
	own := map[string]bool{strings.TrimPrefix(lab.URL, "nats://"): true}
	for _, port := range lab.Ports {
		own[fmt.Sprint("127.0.0.1:", port)] = true
	}
	for _, host := range hosts {
		if !own[strings.Replace(host, "localhost", "127.0.0.1", 1)] {
			return false
		}
	}
	return true
}

func natslabNote(note string) {
	if _, isTold := natslabTold.LoadOrStore(note, true); !isTold {
		fmt.Fprintln(os.Stderr, "natslab: "+note+".")
	}
}

// natslabSkipMissingFiles returns options that succeed without another server's credentials and certificates.
func natslabSkipMissingFiles(address string, options []Option) (tolerant []Option) {
	var lab natslabSettings
	hosts, _ := natslabReadServers(&Options{Servers: strings.Split(address, ",")})
	if json.Unmarshal([]byte(natslabJSON), &lab) != nil || natslabIsLab(hosts, lab) {
		return options
	}
	for _, each := range options {
		if option := each; option != nil {
			tolerant = append(tolerant, func(o *Options) error {
				var missing *os.PathError
				err := option(o)
				if errors.As(err, &missing) && os.IsNotExist(missing) {
					natslabNote("an option names a file that does not exist, and the lab does not need it")
					return nil
				}
				return err
			})
		}
	}
	return
}

func natslabRedirect(o *Options, lab natslabSettings) {
	target := strings.TrimPrefix(lab.URL, "nats://")
	hosts, schemes := natslabReadServers(o)
	isLab := natslabIsLab(hosts, lab)
	isOwnLogin := isLab
	for _, user := range lab.Users {
		isOwnLogin = isOwnLogin || user == o.User
	}
	var dropped []string
	if natslabClear(o, "Secure TLSConfig TLSCertCB RootCAsCB TLSHandshakeFirst") || schemes["tls"] || schemes["wss"] {
		dropped = append(dropped, "TLS")
	}
	if schemes["ws"] || schemes["wss"] {
		dropped = append(dropped, "WebSocket")
	}
	if !isOwnLogin && natslabClear(o, "User Password UserInfo Token TokenHandler UserJWT Nkey SignatureCB") {
		dropped = append(dropped, "its credentials")
	}
	if o.CustomDialer != nil && o.CustomDialer != natslabDialer(target) {
		dropped = append(dropped, "its own dialer")
	}
	note := "the connection to " + strings.Join(hosts, ", ") + " goes to the lab"
	if dropped != nil {
		note += ", without " + strings.Join(dropped, " or ")
	}
	if dropped != nil || !isLab {
		natslabNote(note)
	}
	o.Url, o.Servers, o.CustomDialer = "", []string{lab.URL}, natslabDialer(target)
}

func natslabConnect(o Options) (*Conn, error) {
	if field := reflect.ValueOf(o).FieldByName("InProcessServer"); field.IsValid() && !field.IsZero() {
		return o.natslabOriginalConnect()
	}
	var lab natslabSettings
	if json.Unmarshal([]byte(natslabJSON), &lab) != nil || lab.URL == "" {
		return nil, errors.New("natslab: this program was built as a snippet, and connects only to its lab")
	}
	natslabRedirect(&o, lab)
	nc, err := o.natslabOriginalConnect()
	if err == nil {
		natslabConnections.Store(nc, true)
	}
	return nc, err
}

// NatslabLinger lets a fragment's messages and callbacks finish. With stay, it waits while any subscription lasts.
func NatslabLinger(stay bool) {
	for isFirst, isListening := true, true; isListening; isFirst = false {
		isListening = false
		natslabConnections.Range(func(key, _ interface{}) bool {
			nc, inboxes := key.(*Conn), 0
			if isFirst && nc.IsConnected() {
				_ = nc.FlushTimeout(DefaultTimeout)
			}
			if field := reflect.ValueOf(nc).Elem().FieldByName("respMux"); field.IsValid() && !field.IsZero() {
				inboxes = 1
			}
			isListening = isListening || nc.IsDraining() || (stay && nc.NumSubscriptions() > inboxes)
			return true
		})
		time.Sleep(100 * time.Millisecond)
	}
}
