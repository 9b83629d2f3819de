// Goagent reports two runs of an agent through the official OpenTelemetry
// exporter, which the standard variables configure. Its argument stands for
// everything private. It exports each span alone, as soon as the span ends.
package main

import (
	"context"
	"errors"
	"log"
	"os"

	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracehttp"
	sdk "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/trace"
)

func main() {
	ctx, private := context.Background(), os.Args[1]
	// The exporter also reports a partial success here.
	otel.SetErrorHandler(otel.ErrorHandlerFunc(func(err error) { log.Fatal(err) }))
	exporter, err := otlptracehttp.New(ctx)
	if err != nil {
		log.Fatal(err)
	}
	provider := sdk.NewTracerProvider(sdk.WithSyncer(exporter))
	start := func(ctx context.Context, operation string, more ...attribute.KeyValue) (context.Context, trace.Span) {
		return provider.Tracer("goagent").Start(ctx, operation, trace.WithAttributes(more...), trace.WithAttributes(
			attribute.String("gen_ai.operation.name", operation),
			attribute.String("gen_ai.conversation.id", "ticket-7"),
			attribute.String("gen_ai.input.messages", private),
			attribute.String("user.email", private+"@example.com"),
		))
	}
	for i, callID := range []string{"call-1", "call-2"} {
		ctx, run := start(ctx, "invoke_agent", attribute.String("gen_ai.agent.name", "helper"))
		_, chat := start(ctx, "chat", attribute.String("gen_ai.request.model", "scripted"),
			attribute.Int("gen_ai.usage.input_tokens", 1000+i), attribute.Int("gen_ai.usage.output_tokens", 50+i),
			attribute.Int("gen_ai.usage.cache_read.input_tokens", 200+i))
		chat.End()
		_, tool := start(ctx, "execute_tool", attribute.String("gen_ai.tool.name", "lookup"), attribute.String("gen_ai.tool.call.id", callID),
			attribute.String("gen_ai.tool.call.arguments", private), attribute.String("gen_ai.tool.call.result", private))
		if i == 1 {
			tool.RecordError(errors.New(private))
			tool.SetStatus(codes.Error, private)
		}
		tool.End()
		run.End()
	}
	if err := provider.Shutdown(ctx); err != nil {
		log.Fatal(err)
	}
}
