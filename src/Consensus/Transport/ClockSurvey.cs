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
    /// Whether the nodes whose clocks agree with this machine's are, with it, a majority of all members.
    /// </summary>
    /// <param name="options">The settings.</param>
    /// <param name="configuration">The members, and the index of their configuration entry.</param>
    /// <param name="time">This machine's clock.</param>
    /// <param name="token">Ends it.</param>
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
                .Configuration.Members.Select(each => each.Member)
                .Where(member => member.Id != options.Self.Id),
        ];
        var clock = new ClusterClock(time, options.MaximumClockSkew);
        var clocks = new PeerClocks(clock, options.MaximumClockSkew, NullLogger.Instance);
        var identity = new PeerIdentity(
            options.ClusterId,
            options.Self.Id,
            options.Protocols,
            options.StateVersion,
            () => configuration.Index,
            static (_, _) => { }
        );
        await Task.WhenAll(others.Select(SampleAsync)).ConfigureAwait(false);
        return others.Length > 0 && clock.CountAgreeing() >= (others.Length + 1) / 2;

        async Task SampleAsync(Member other)
        {
            other = other with { Peer = options.Route(other) };
            using var connection = new PeerConnection(
                other,
                new PeerHost(other.Peer, options.Resolve, TimeProvider.System),
                PeerChannel.Questions,
                identity,
                clocks,
                static _ => { },
                options.Protection,
                TimeSpan.Zero,
                _timeLimit,
                NullLogger.Instance
            );
            await connection.PrepareAsync(token).ConfigureAwait(false);
        }
    }
}
