// Command cloudevents_sdk runs the official CloudEvents SDK for the suite
// tests/interop/cloudevents.
//
//	binary|structured|batch URL   publishes the JSON array of events on standard input
//	listen ADDRESS                prints a line of JSON for each HTTP call that it receives
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"

	cloudevents "github.com/cloudevents/sdk-go/v2"
	"github.com/cloudevents/sdk-go/v2/binding"
	cehttp "github.com/cloudevents/sdk-go/v2/protocol/http"
)

func publishBatch(url string, events []cloudevents.Event) error {
	request, err := cehttp.NewHTTPRequestFromEvents(context.Background(), url, events)
	if err != nil {
		return err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		body, _ := io.ReadAll(response.Body)
		return fmt.Errorf("%s: %s", response.Status, body)
	}
	return nil
}

func publish(form, url string) error {
	var events []cloudevents.Event
	if err := json.NewDecoder(os.Stdin).Decode(&events); err != nil {
		return err
	}
	if form == "batch" {
		return publishBatch(url, events)
	}
	client, err := cloudevents.NewClient(must(cloudevents.NewHTTP(cloudevents.WithTarget(url))))
	if err != nil {
		return err
	}
	ctx := cloudevents.WithEncodingBinary(context.Background())
	if form == "structured" {
		ctx = cloudevents.WithEncodingStructured(context.Background())
	}
	for _, event := range events {
		if result := client.Send(ctx, event); !cloudevents.IsACK(result) {
			return result
		}
	}
	return nil
}

// report is what the SDK made of one call.
type report struct {
	Path     string             `json:"path"`
	Encoding string             `json:"encoding"`
	Event    *cloudevents.Event `json:"event,omitempty"`
	Data     []byte             `json:"data"`
	Error    string             `json:"error,omitempty"`
}

func receive(writer http.ResponseWriter, request *http.Request) {
	message := cehttp.NewMessageFromHttpRequest(request)
	result := report{Path: request.URL.Path, Encoding: message.ReadEncoding().String()}
	event, err := binding.ToEvent(request.Context(), message)
	if err == nil {
		err = event.Validate()
	}
	if err != nil {
		result.Error = err.Error()
	} else {
		result.Event, result.Data = event, event.Data()
		event.DataEncoded = nil
	}
	fmt.Printf("%s\n", must(json.Marshal(result)))
	writer.WriteHeader(http.StatusNoContent)
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func main() {
	if len(os.Args) != 3 {
		log.Fatal("usage: binary|structured|batch URL, or listen ADDRESS")
	}
	if os.Args[1] == "listen" {
		log.Fatal(http.ListenAndServe(os.Args[2], http.HandlerFunc(receive)))
	}
	if err := publish(os.Args[1], os.Args[2]); err != nil {
		log.Fatal(err)
	}
}
