using System.Buffers;
using System.Globalization;
using System.Text;
using System.Text.Json;
using Microsoft.Extensions.Logging.Abstractions;
using RaftCluster.Node.Consensus.Telemetry;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Platform.Logging;

/// <summary>
/// Formats each log message as one line of JSON, with the text, its named arguments, and the trace id if it belongs to
/// a request.
/// </summary>
internal static class JsonLineFormatter
{
    /// <summary>Formats a line, including its newline.</summary>
    public static string Format<TState>(TimeProvider time, in LogEntry<TState> logEntry)
    {
        var line = new ArrayBufferWriter<byte>(256);
        using (var json = new Utf8JsonWriter(line))
        {
            json.WriteStartObject();
            json.WriteString("time", time.GetUtcNow().UtcDateTime);
            json.WriteString("level", LevelText.Of(logEntry.LogLevel));
            json.WriteString("category", logEntry.Category);
            json.WriteNumber("event", logEntry.EventId.Id);
            json.WriteString("message", logEntry.Formatter(logEntry.State, logEntry.Exception));
            if (NodeTrace.Current is { } trace)
            {
                json.WriteString("trace_id", trace.TraceId.ToHexString());
                json.WriteString("span_id", trace.SpanId.ToHexString());
            }

            if (logEntry.State is IReadOnlyList<KeyValuePair<string, object?>> arguments)
            {
                Write(json, arguments);
            }

            if (logEntry.Exception is { } exception)
            {
                json.WriteString("exception", PinnedDirectory.Describe(exception.ToString()));
            }

            json.WriteEndObject();
        }

        return Encoding.UTF8.GetString(line.WrittenSpan) + '\n';
    }

    private static void Write(Utf8JsonWriter json, IReadOnlyList<KeyValuePair<string, object?>> arguments)
    {
        json.WriteStartObject("data");
        foreach (var (name, value) in arguments)
        {
            // The logging library adds the message's template under this name. It is no argument.
            if (name != "{OriginalFormat}")
            {
                json.WriteString(name, Convert.ToString(value, CultureInfo.InvariantCulture));
            }
        }

        json.WriteEndObject();
    }
}
