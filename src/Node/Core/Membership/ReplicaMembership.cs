using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Consistency;
using RaftCluster.Node.Platform.Configuration;

namespace RaftCluster.Node.Core.Membership;

/// <summary>Ends a running read replica's membership, or notices that the cluster has ended it.</summary>
internal sealed class ReplicaMembership(
    NodeOptions options,
    IClusterStatus consensus,
    Func<ConfigurationAt, Task<bool>> isFork,
    TimeProvider time
) : IDisposable
{
    private static readonly TimeSpan _checkInterval = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan _retryPause = TimeSpan.FromMilliseconds(50);

    private readonly HashSet<Uri> _foreign = [];
    private readonly MembersClient _client = new(
        options.Security,
        () => consensus.Status.Members.Select(member => member.Member)
    );

    /// <summary>
    /// Asks for the members while this node is stale. The peer port does not always report a removal: another replica
    /// may have this one's name now, and a certificate for an address identifies no former member.
    /// </summary>
    /// <param name="reported">Completes when the peer port reports it.</param>
    /// <returns>The message for the removal; null if the node is told to stop first.</returns>
    public async Task<string?> WaitForRemovalAsync(Task<string> reported, Freshness freshness, CancellationToken stop)
    {
        try
        {
            for (var round = 0; ; round++)
            {
                if (await Task.WhenAny(reported, Task.Delay(_checkInterval, time, stop)) == reported)
                {
                    return await reported;
                }

                stop.ThrowIfCancellationRequested();
                var isFresh = freshness.Staleness <= options.MaxStaleness;
                if (!isFresh && await FindRemovalAsync(round, stop) is { } removal)
                {
                    return removal;
                }
            }
        }
        catch (OperationCanceledException) when (stop.IsCancellationRequested)
        {
            return null;
        }
    }

    /// <summary>Retries until it is cancelled. The leader then removes this node after its silence.</summary>
    public async ValueTask LeaveAsync(string? leader, CancellationToken cancellation)
    {
        // Any voter forwards to the leader, but the last leader is the most likely to be alive.
        var voters = consensus.Status.Members.Where(one => one.Configured.IsVoter).Select(one => one.Member);
        var urls = voters.OrderBy(voter => voter.Id != leader).Select(voter => voter.Url).ToList();
        for (var round = 0; ; round++)
        {
            var url = urls[round % urls.Count];
            var reply = await _client.ListAsync(url, cancellation);

            // Another replica may have this one's name by now.
            if (reply is MembersReply.Done { Members: var members } && members.Id == options.ClusterId && IsIn(members))
            {
                reply = await _client.LeaveAsync(url, options, cancellation);
            }

            if (reply is not MembersReply.Retryable)
            {
                return;
            }

            await Task.Delay(_retryPause, time, cancellation);
        }
    }

    public void Dispose() => _client.Dispose();

    private bool IsIn(MembersBody members) =>
        members.ToConfiguration().Configuration.Find(options.Node)?.Member == options.Self;

    private async Task<string?> FindRemovalAsync(int round, CancellationToken stop)
    {
        var status = consensus.Status;
        Uri[] urls =
        [
            .. options.Join,
            .. status.Members.Where(one => one.Configured.IsVoter).Select(one => one.Member.Url),
        ];
        var url = urls[round % urls.Length];
        if (await _client.ListAsync(url, stop) is not MembersReply.Done { Members: { Committed: true } members })
        {
            return null;
        }

        if (members.Id != options.ClusterId)
        {
            // After a restore or a recovery, this node must not serve the history that has ended.
            _foreign.Add(url);
            return options.IsMostOfJoin(options.Join.Count(_foreign.Contains))
                ? $"{url} belongs to another cluster now"
                : null;
        }

        _foreign.Clear();
        return
            members.Index < status.Configuration
            || IsIn(members)
            || await isFork(members.ToConfiguration()).WaitAsync(stop)
            ? null
            : ExclusionMessages.RemovalOf(options.Node, members.ToConfiguration());
    }
}
