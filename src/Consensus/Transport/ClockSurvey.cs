using System.Collections.Immutable;
using Microsoft.Extensions.Logging.Abstractions;

namespace RaftCluster.Node.Consensus.Transport;

/// <summary>Asks the other nodes for their clocks before this one is among them: each says it when it is greeted.</summary>
internal static class ClockSurvey
{
    private static readonly TimeSpan _timeLimit = TimeSpan.FromSeconds(2);

    /// <summary>Whether this machine's clock and the other nodes' agree, as a majority of all members.</summary>
    /// <param name="options">What agreement needs to know.</param>
    /// <param name="configuration">The members, and the index of the entry that says so.</param>
    /// <param name="time">This machine's clock.</param>
    /// <param name="token">Ends it.</param>
    /// <exception cref="OperationCanceledException"><paramref name="token"/> was cancelled.</exception>
    public static async Task<bool> AgreesAsync(ConsensusOptions options, ConfigurationAt configuration, TimeProvider time, CancellationToken token)
    {
        ImmutableArray<Member> others = [.. configuration.Configuration.Members.Select(each => each.Member).Where(member => member.Id != options.Self.Id)];
        var clock = new ClusterClock(time, options.MaximumClockSkew);
        var clocks = new PeerClocks(clock, options.MaximumClockSkew, NullLogger.Instance);
        var identity = new PeerIdentity(
            options.ClusterId, options.Self.Id, options.Protocols, options.StateVersion, () => configuration.Index, static (_, _) => { });
        await Task.WhenAll(others.Select(AskAsync)).ConfigureAwait(false);
        return others.Length > 0 && clock.CountAgreeing() >= (others.Length + 1) / 2;

        async Task AskAsync(Member other)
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
                NullLogger.Instance);
            await connection.PrepareAsync(token).ConfigureAwait(false);
        }
    }
}
