using RaftCluster.Node.Core.Consistency;

namespace RaftCluster.Node.Api;

/// <summary>Fetches the keys of all issuers when this node becomes the leader, and then at an interval.</summary>
internal sealed class KeyRefreshLoop : IAsyncDisposable
{
    /// <summary>The time between two rounds.</summary>
    public static readonly TimeSpan Interval = TimeSpan.FromMinutes(10);

    private readonly CancellationTokenSource _stopping = new();
    private readonly Task _running;

    /// <summary>Starts the background loop.</summary>
    public KeyRefreshLoop(NodeServices node) =>
        _running = WhileLeading.RunAsync(
            "keys of issuers",
            node.Consensus,
            (_, cancellation) => RunAsync(node, cancellation),
            node.Consensus.Fail,
            _stopping.Token
        );

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        await _stopping.CancelAsync();
        await _running;
        _stopping.Dispose();
    }

    private static async Task RunAsync(NodeServices node, CancellationToken cancellation)
    {
        using var timer = new PeriodicTimer(Interval, node.Time);
        do
        {
            foreach (var issuer in node.IssuerKeys.Issuers.Current.All.Where(static one => one.Definition.Keys is null))
            {
                // The issuer's row records a failure.
                _ = await node.IssuerKeys.RefreshAsync(issuer.Name, KeyFetcher.Timeout, cancellation);
            }
        } while (await timer.WaitForNextTickAsync(cancellation));
    }
}
