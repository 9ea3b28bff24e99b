using System.Globalization;

namespace RaftCluster.Client;

/// <summary>
/// Waits until rows may have changed, with one long poll of the change feed. The response only wakes the caller, and
/// its content is ignored.
/// </summary>
internal sealed class ChangeWaiter(Dispatcher dispatcher, Requests requests)
{
    private static readonly TimeSpan _maxDuration = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan _pause = TimeSpan.FromSeconds(1);

    /// <summary>
    /// Completes when a row with the prefix has changed at revision <paramref name="from"/> or later. It may also
    /// complete spuriously.
    /// </summary>
    internal async Task WaitAsync(string table, string prefix, long from, CancellationToken cancellation)
    {
        var target = string.Create(
            CultureInfo.InvariantCulture,
            $"/v1/changes?from={from}&table={Uri.EscapeDataString(table)}&prefix={Uri.EscapeDataString(prefix)}&wait={WireNames.Of(_maxDuration)}"
        );
        var call = requests.Read("changes.wait", target, ReadOptions.Default) with
        {
            Headers = [("Accept", "application/json")],
            // The URL already has the time limit. Any node can serve the feed, and its response may be older than what
            // this client has seen.
            SendsWaitHeader = false,
            PrefersLeader = false,
            AdvancesSession = false,
            Timeout = _maxDuration + requests.Timeout,
        };
        try
        {
            _ = await dispatcher.SendAsync(call, cancellation);
        }
        catch (RaftClusterException)
        {
            // If the feed is unavailable, fall back to polling once a second.
            await Task.Delay(_pause, dispatcher.Time, cancellation);
        }
    }
}
