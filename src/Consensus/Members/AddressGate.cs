using System.Collections.Concurrent;
using RaftCluster.Node.Consensus.Configurations;
using RaftCluster.Node.Consensus.Transport;

namespace RaftCluster.Node.Consensus.Members;

/// <summary>
/// Enforces <see cref="ConsensusOptions.StrictAddresses"/>: a caller with an unknown name or address is served only if
/// a member, asked at its known address, confirms it. So no original is the first to follow a clone, and a timeout
/// means a rejection. Outgoing connections need no such check, because they go only to known addresses.
/// </summary>
internal sealed partial class AddressGate(
    ConsensusOptions options,
    CallerMembership members,
    ForkDetector forks,
    Func<Member, IPeerLink> linkTo,
    TimeProvider time,
    ILogger logger
)
{
    private static readonly TimeSpan _warningInterval = TimeSpan.FromMinutes(1);

    // The check outlives a caller that gives up, so that its next attempt finds the result.
    private readonly ConcurrentDictionary<ProcessStamp, long> _confirmedAt = [];
    private long _warnedAt;

    /// <returns>Null if the caller is served.</returns>
    public async Task<CloneRejection?> CheckAsync(string name, ProcessStamp caller, MembersReport claim)
    {
        if (!options.StrictAddresses || caller == ProcessStamp.Unknown)
        {
            return null;
        }

        var (known, own) = (members.Current.Find(name), forks.Own);
        foreach (var outdated in _confirmedAt.Where(entry => entry.Value < own.Index))
        {
            _confirmedAt.TryRemove(outdated);
        }

        if ((known is not null && caller.Advertises(known.Member)) || Confirms(own) || _confirmedAt.ContainsKey(caller))
        {
            return null;
        }

        var others = members.Current.Members.Where(other => !other.IsReplica && other.Id != options.Self.Id);
        await foreach (var response in Task.WhenEach(others.Select(AskAsync)))
        {
            if (await response)
            {
                _confirmedAt[caller] = own.Index;
                return null;
            }
        }

        // The connection may have timed out by now, so nobody else would log the reason.
        var message = ExclusionMessages.Unconfirmed(name);
        if (_warnedAt == 0 || time.GetElapsedTime(_warnedAt) > _warningInterval)
        {
            _warnedAt = time.GetTimestamp();
            LogRejection(logger, message);
        }

        return new CloneRejection(message, IsFinal: false);

        // Reports leave out the read replicas, so one of those only has to agree about the other members.
        bool Confirms(MembersReport report) =>
            report.Index >= own.Index
            && (
                report.Members.Contains(caller.AddressHash)
                || (known is not { IsReplica: false } && report.Members.SequenceEqual(claim.Members))
            );

        // The caller itself responds if only its URL has changed. An earlier release can't be asked, and an upgrade
        // must not stall on it.
        async Task<bool> AskAsync(ConfiguredMember other)
        {
            using var link = linkTo(other.Member);
            var report = await link.GetMembersAsync();
            return link.Process == caller
                || link.Process == ProcessStamp.Unknown
                || (report is not null && Confirms(report));
        }
    }

    [LoggerMessage(1342, LogLevel.Warning, "{Reason}")]
    private static partial void LogRejection(ILogger logger, string reason);
}
