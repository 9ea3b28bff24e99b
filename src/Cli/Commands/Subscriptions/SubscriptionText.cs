using System.Globalization;
using System.Text.Json;
using RaftCluster.Client;

namespace RaftCluster.Cli;

internal static class SubscriptionText
{
    /// <summary>The maximum displayed length of a key. The JSON output has the complete key.</summary>
    private const int MaxKeyLength = 100;

    /// <summary>The headings of a list of subscriptions. A '&gt;' marks a column of numbers.</summary>
    internal static readonly string[] Headings = ["subscription", "state", ">behind", ">lag", ">dead", "rows", "to"];

    /// <summary>
    /// One row of that list. Its last cell is the host of the webhook, or "workers" if they pull the events.
    /// </summary>
    internal static string[] Cells(SubscriptionStatus status) =>
        [
            status.Name,
            StateOf(status),
            Number(status.Lag.Revisions),
            Time(status.Lag.Seconds),
            Number(status.Dead),
            RowText.Escaped(RowsOf(status.Definition)),
            status.Definition.Push?.Url.GetLeftPart(UriPartial.Authority) ?? "workers",
        ];

    /// <summary>One row of a list of dead letters: id, time, attempts, change, and the reason of the failure.</summary>
    internal static string[] Cells(DeadLetter letter)
    {
        var change = letter.Event.Change;
        var key = RowText.ForDisplay(change.Key);
        if (key.Length > MaxKeyLength)
        {
            // Don't cut between the two halves of a surrogate pair.
            var length = char.IsHighSurrogate(key[MaxKeyLength - 1]) ? MaxKeyLength - 1 : MaxKeyLength;
            key = $"{key[..length]}…";
        }

        return
        [
            letter.Event.Id,
            letter.At.UtcDateTime.ToString("yyyy-MM-ddTHH:mm:ssZ", CultureInfo.InvariantCulture),
            Number(letter.Attempts),
            RowText.Escaped($"{WireWords.Of(change.Kind)} {change.Table}/{key}"),
            RowText.Escaped(letter.Why ?? ""),
        ];
    }

    internal static string Summary(SubscriptionStatus status) =>
        $"{status.Name} is {WireWords.Of(status.State)}: {status.Lag.Revisions} revisions behind, "
        + $"{status.Dead} dead letters";

    /// <summary>
    /// The details of one subscription, as aligned lines of a name and a text. Lines without a text are left out.
    /// </summary>
    internal static IEnumerable<string> Lines(SubscriptionStatus status)
    {
        using var json = JsonDocument.Parse(status.Json);
        (string Name, string? Text)[] lines =
        [
            ("subscription", status.Name),
            ("state", StateOf(status) + (status.Reason is { } reason ? $": {reason}" : "")),
            ("rows", RowsOf(status.Definition)),
            ("to", status.Definition.Push?.Url.OriginalString ?? "workers"),
            ("owner", status.Owner),
            ("next", $"revision {status.Next}"),
            ("lag", $"{status.Lag.Revisions} revisions, {Time(status.Lag.Seconds)}"),
            ("events", $"{status.Open} open, {status.Claimed} claimed, {status.Retrying} retrying, {status.Dead} dead"),
            ("dead letters", status.DeadBytes > 0 ? $"{status.DeadBytes} bytes" : null),
            (
                "attempts",
                status.Attempts is { } count
                    ? $"{count.Delivered} delivered, {count.Failed} failed under this leader"
                    : null
            ),
            ("failing for", status.FailingSeconds is { } failing ? Time(failing) : null),
            ("last failure", status.LastFailure),
            (
                "held history",
                status.Held is { } held
                    ? $"from revision {held.From}: {Time(held.Seconds)} of {Time(held.LimitSeconds)}"
                    : null
            ),
            ("missed", status.Missed is { } missed ? $"revisions {missed.From} to {missed.To}" : null),
            ("definition", json.RootElement.GetProperty("definition").GetRawText()),
        ];
        return lines
            .Where(static line => line.Text is not null)
            .Select(static line => $"{line.Name, -13} {RowText.Printable(line.Text!)}");
    }

    internal static string Time(double seconds) => Durations.Short(TimeSpan.FromSeconds(seconds));

    private static string StateOf(SubscriptionStatus status) =>
        status is { State: SubscriptionState.Active, FailingSeconds: not null }
            ? "failing"
            : WireWords.Of(status.State);

    private static string RowsOf(SubscriptionDefinition definition) =>
        (definition.Table ?? "all tables") + (definition.Prefix is { Length: > 0 } prefix ? $", keys {prefix}…" : "");

    private static string Number(long number) => number.ToString(CultureInfo.InvariantCulture);
}
