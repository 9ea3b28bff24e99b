using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Consistency;

namespace RaftCluster.Node.Features.SignIn;

/// <summary>
/// Fetches the public keys of all issuers (the identity providers whose JWTs are accepted) when this node becomes the
/// leader, and then at an interval, because providers rotate their keys.
/// </summary>
internal static class KeyRefreshLoop
{
    public static readonly TimeSpan Interval = TimeSpan.FromMinutes(10);

    public static IAsyncDisposable Start(NodeServices node) =>
        new BackgroundLoops().StartWhileLeading(
            "keys of issuers",
            node.Consensus,
            (_, cancellation) => RunAsync(node, cancellation),
            node.Consensus.Fail
        );

    private static async Task RunAsync(NodeServices node, CancellationToken cancellation)
    {
        using var timer = new PeriodicTimer(Interval, node.Time);
        do
        {
            // An issuer whose definition lists its keys has nothing to fetch.
            foreach (
                var issuer in node.Get<IssuerKeys>()
                    .Issuers.Current.All.Where(static one => one.Definition.Keys is null)
            )
            {
                // The result is ignored, because a failure is recorded in the issuer's row, where an operator sees it.
                _ = await node.Get<IssuerKeys>()
                    .RefreshAsync(issuer.Name, KeyFetcher.Timeout, acceptsEmpty: false, cancellation);
            }
        } while (await timer.WaitForNextTickAsync(cancellation));
    }
}
