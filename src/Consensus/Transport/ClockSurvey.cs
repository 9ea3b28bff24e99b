using System.Collections.Immutable;
using Microsoft.Extensions.Logging.Abstractions;

namespace RaftCluster.Node.Consensus.Transport;

/// <summary>
/// Samples the other nodes' clocks before this node takes part in the cluster. Each node sends its time in the
/// connection handshake.
/// </summary>
internal static class ClockSurvey
{
    private static readonly TimeSpan _timeLimit = TimeSpan.FromSeconds(2);

    /// <summary>
    /// Whether the nodes whose clocks agree with this machine's are, with it, a majority of the voters.
    /// A starting node checks this when its history is ahead of its clock, to learn which is wrong.
    /// </summary>
    /// <param name="configuration">The members, and the index of their configuration entry.</param>
    /// <exception cref="OperationCanceledException"><paramref name="token"/> was cancelled.</exception>
    public static async Task<bool> AgreesAsync(
        ConsensusOptions options,
        ConfigurationAt configuration,
        TimeProvider time,
        CancellationToken token
    )
    {
        ImmutableArray<Member> others =
        [
            .. configuration
                .Configuration.Members.Where(each => each.IsVoter)
                .Select(each => each.Member)
                .Where(member => member.Id != options.Self.Id),
        ];
        var clock = new ClusterClock(time, options.MaximumClockSkew);
        var clocks = new PeerClocks(clock, options.MaximumClockSkew, NullLogger.Instance);
        var identity = new PeerIdentity(
            options.ClusterId,
            options.Self.Id,
            options.StateVersion,
            Configuration: () => configuration.Index,
            Removed: static (_, _) => { }
        );
        await Task.WhenAll(others.Select(SampleAsync));

        // This node counts toward the majority, so it needs 1 other in a cluster of 3, and 2 in one of 4 or 5. A single
        // node has no other clock to confirm its own.
        return others.Length > 0 && clock.CountAgreeing() >= (others.Length + 1) / 2;

        // Only connects. The handshake passes the other node's time through 'clocks' to 'clock', and an unreachable
        // node gives no sample.
        async Task SampleAsync(Member other)
        {
            other = other with { Peer = options.Route(other) };
            using var connection = new PeerConnection(
                other,
                new PeerHost(other.Peer, options.Resolve, TimeProvider.System),
                PeerChannel.Questions,
                identity,
                clocks,
                onWelcome: static _ => { },
                options.Protection,
                reconnectDelay: TimeSpan.Zero,
                new ConnectLimit(_timeLimit),
                NullLogger.Instance
            );
            await connection.PrepareAsync(token);
        }
    }
}
