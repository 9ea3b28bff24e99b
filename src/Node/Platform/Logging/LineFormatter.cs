using System.Globalization;
using System.Text;
using RaftCluster.Node.Consensus.Telemetry;
using RaftCluster.Node.Platform.Faults;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Platform.Logging;

/// <summary>
/// Formats each log message as one line of text: time, level, category, message, exception, and the trace id if it
/// belongs to a request.
/// </summary>
internal static class LineFormatter
{
    /// <summary>Formats a line, including its newline.</summary>
    public static string Format(
        TimeProvider time,
        LogLevel level,
        string category,
        string message,
        Exception? exception
    )
    {
        var text = new StringBuilder();
        text.Append(
            time.GetUtcNow().UtcDateTime.ToString("yyyy-MM-dd'T'HH:mm:ss.fff'Z'", CultureInfo.InvariantCulture)
        );
        text.Append(' ');
        text.Append(LevelText.Of(level).PadRight(5));
        text.Append(' ');
        text.Append(ShortCategory(category));
        text.Append(": ");
        text.Append(OneLine.Of(message));
        if (exception is not null)
        {
            text.Append(" | ");
            text.Append(OneLine.Of(PinnedDirectory.Describe(exception.ToString())));
        }

        if (NodeTrace.Current is { } trace)
        {
            text.Append(" trace_id=")
                .Append(trace.TraceId.ToHexString())
                .Append(" span_id=")
                .Append(trace.SpanId.ToHexString());
        }

        return text.Append('\n').ToString();
    }

    /// <summary>The last part of a category's name says enough.</summary>
    private static string ShortCategory(string category) => category[(category.LastIndexOf('.') + 1)..];
}
