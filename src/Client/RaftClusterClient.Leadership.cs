using System.Text.Json;

namespace RaftCluster.Client;

/// <content>
/// The part of the client that changes which node leads: leadership transfer, failover and draining. Each is one POST,
/// which <c>PostAsync</c> retries only if it was certainly not applied.
/// </content>
public partial class RaftClusterClient
{
    /// <summary>Transfers leadership to another node.</summary>
    /// <param name="to">The new leader; null selects the node with the most complete log.</param>
    /// <param name="cancellation">Cancels the call.</param>
    /// <returns>The new leader.</returns>
    /// <exception cref="RaftClusterException"><c>leader-not-changed</c>: the message says why.</exception>
    public Task<LeaderInfo?> TransferLeadershipAsync(string? to = null, CancellationToken cancellation = default) =>
        ChangeAsync("/v1/cluster/leader", propertyName: "to", to, cancellation);

    /// <summary>Makes a node start an election when the cluster has no leader.</summary>
    /// <param name="node">The node.</param>
    /// <param name="cancellation">Cancels the call.</param>
    /// <returns>The new leader, which is that node.</returns>
    /// <exception cref="RaftClusterException"><c>leader-not-changed</c>: the message says why.</exception>
    public Task<LeaderInfo?> FailOverAsync(string node, CancellationToken cancellation = default)
    {
        ArgumentException.ThrowIfNullOrEmpty(node);
        return ChangeAsync("/v1/cluster/failover", propertyName: "to", node, cancellation);
    }

    /// <summary>Drains a node, which keeps it from leading during maintenance, or ends the drain.</summary>
    /// <param name="node">The node.</param>
    /// <param name="drained">Whether it is to be drained.</param>
    /// <param name="cancellation">Cancels the call.</param>
    /// <returns>The current leader; null if none is known.</returns>
    /// <exception cref="RaftClusterException"><c>leader-not-changed</c>: the message says why.</exception>
    public Task<LeaderInfo?> DrainAsync(string node, bool drained, CancellationToken cancellation = default)
    {
        ArgumentException.ThrowIfNullOrEmpty(node);
        var target = drained ? "/v1/cluster/drain" : "/v1/cluster/undrain";
        return ChangeAsync(target, propertyName: "node", node, cancellation);
    }

    /// <summary>
    /// Posts a JSON object that names a node in one property, and returns the leader from the response.
    /// </summary>
    private async Task<LeaderInfo?> ChangeAsync(
        string target,
        string propertyName,
        string? node,
        CancellationToken cancellation
    )
    {
        var body = node is null ? "{}" : $"{{\"{propertyName}\":\"{JsonEncodedText.Encode(node)}\"}}";
        return (await PostAsync(target, body, ClientJson.Default.LeadershipBody, cancellation)).Leader;
    }
}

internal sealed record LeadershipBody(LeaderInfo? Leader, long Term);
