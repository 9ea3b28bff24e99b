using System.Diagnostics.Tracing;
using RaftCluster.Node.Platform.Faults;

namespace RaftCluster.Node.Platform.Tracing;

/// <summary>
/// Logs when spans are lost on the way to the collector, at most once a minute, and when they arrive again. The reason
/// comes from the OpenTelemetry libraries' diagnostic events.
/// </summary>
internal sealed partial class ExportWatch(Uri endpoint, int queueLength, ILogger log, TimeProvider time) : IDisposable
{
    public static readonly TimeSpan WarningInterval = TimeSpan.FromMinutes(1);

    private readonly Lock _gate = new();
    private readonly FailureListener _reasons = new();

    // Totals of spans: offered to the queue, taken from it for an export, and failed in that export.
    private long _queued;
    private long _handled;
    private long _failed;

    // The highest total of lost spans so far, and the total in the last log line.
    private long _highestLost;
    private long _reportedLost;
    private long? _warnedAt;

    /// <summary>Whether the last log line reported lost spans.</summary>
    private bool _isWarningActive;

    /// <summary>Why the last batch did not arrive; null if it did.</summary>
    public string? Problem { get; private set; }

    /// <summary>Counts a span that is offered to the queue, which drops it if it is full.</summary>
    public void Queued() => Interlocked.Increment(ref _queued);

    /// <summary>Records the result of sending a batch of spans from the queue.</summary>
    /// <param name="arrived">Whether the collector has them.</param>
    public void Exported(long count, bool arrived)
    {
        lock (_gate)
        {
            Problem = arrived ? null : $"traces can't be sent to the collector at {endpoint.Authority}";
            _handled += count;
            _failed += arrived ? 0 : count;
            var lost = Lost;
            if (lost > _highestLost)
            {
                _highestLost = lost;
                WarnIfDue(lost, arrived);
            }
            else if (arrived && _isWarningActive)
            {
                _reportedLost = lost;
                _isWarningActive = false;
                LogAgain(log, endpoint, lost);
            }
        }
    }

    /// <summary>Logs the losses that were not reported yet.</summary>
    public void Dispose()
    {
        _reasons.Dispose();
        lock (_gate)
        {
            if (Lost is var lost && lost > _reportedLost)
            {
                LogLost(log, endpoint, lost, _reasons.Last ?? "the node is shutting down");
            }
        }
    }

    private void WarnIfDue(long lost, bool lastBatchArrived)
    {
        if (_warnedAt is { } warnedAt && time.GetElapsedTime(warnedAt) < WarningInterval)
        {
            return;
        }

        _reportedLost = lost;
        _warnedAt = time.GetTimestamp();
        _isWarningActive = true;

        // If the last batch arrived, the new losses are spans that the full queue has dropped.
        var reason = lastBatchArrived
            ? "spans are created faster than they can be sent"
            : _reasons.Last ?? "the collector rejected them";
        LogLost(log, endpoint, lost, reason);
    }

    /// <summary>
    /// How many spans were certainly lost: their export failed, or the queue had no space for them. Of those that were
    /// offered and never exported, at most a queue's length can still be waiting.
    /// </summary>
    private long Lost => _failed + Math.Max(0, Interlocked.Read(ref _queued) - _handled - queueLength);

    [LoggerMessage(
        1901,
        LogLevel.Warning,
        "traces can't be sent to {Endpoint}, {Lost} spans were lost so far: {Reason}"
    )]
    private static partial void LogLost(ILogger logger, Uri endpoint, long lost, string reason);

    [LoggerMessage(1902, LogLevel.Information, "traces arrive at {Endpoint} again; {Lost} spans were lost")]
    private static partial void LogAgain(ILogger logger, Uri endpoint, long lost);

    /// <summary>Captures the last failure that the libraries report.</summary>
    private sealed class FailureListener : EventListener
    {
        private const int MaxLength = 600;

        public string? Last { get; private set; }

        protected override void OnEventSourceCreated(EventSource eventSource)
        {
            if (eventSource.Name.StartsWith("OpenTelemetry-", StringComparison.Ordinal))
            {
                EnableEvents(eventSource, EventLevel.Warning);
            }
        }

        protected override void OnEventWritten(EventWrittenEventArgs eventData)
        {
            // The end of the retries would hide the failure that caused them.
            if (eventData.EventName == "RetryDeadlineExceeded")
            {
                return;
            }

            var arguments = eventData.Payload?.ToArray() ?? [];
            var text =
                eventData.Message is { } form && arguments.Length > 0
                    ? string.Format(System.Globalization.CultureInfo.InvariantCulture, form, arguments)
                    : eventData.Message ?? eventData.EventName ?? "";
            text = OneLine.Of(text);
            // Drop the stack trace, which does not help an operator.
            text = text.Split(" | at ")[0];
            Last = text.Length > MaxLength ? text[..MaxLength] + "…" : text;
        }
    }
}
