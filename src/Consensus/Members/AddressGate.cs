using System.Collections.Concurrent;
using RaftCluster.Node.Consensus.Configurations;
using RaftCluster.Node.Consensus.Transport;

namespace RaftCluster.Node.Consensus.Members;

/// <summary>
/// Serves a caller with an unknown name or address only if a member at its known address confirms it, or the operator's
/// options do. So no original is the first to follow a clone, and a timeout means a rejection. Outgoing connections go
/// only to known addresses and to <see cref="MemberEdits"/>, and need no such check.
/// </summary>
/// <remarks>
/// The caller's own log can't prove a move or an addition: isolated clones can commit exactly the same entries.
/// </remarks>
internal sealed partial class AddressGate(
    ConsensusOptions options,
    CallerMembership members,
    ForkDetector forks,
    MemberEdits edits,
    Func<Member, IPeerLink> linkTo,
    TimeProvider time,
    ILogger logger
)
{
    // Every move is unconfirmed until it is committed, which is not worth a report.
    private static readonly TimeSpan _reportAfter = TimeSpan.FromSeconds(5);

    // A rejected caller retries well within this time.
    private static readonly TimeSpan _forgetAfter = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan _joinInterval = TimeSpan.FromSeconds(1);

    // The check outlives a caller that gives up, so that its next attempt finds the result.
    private readonly ConcurrentDictionary<(ProcessStamp Caller, long Index, bool MayBeReplica), long> _acceptedAt = [];
    private readonly long _startedAt = time.GetTimestamp();
    private readonly Lock _gate = new();
    private volatile Rejections? _rejections;
    private Task<MembersReport?[]>? _joinReports;
    private long _joinAskedAt;

    /// <summary>Why this rule keeps a node without a leader waiting, and the remedy; null if it does not.</summary>
    public string? Problem
    {
        get
        {
            var isMoving = members.Find(options.Self.Id) is { } listed && listed.Peer != options.Self.Peer;
            if (isMoving && time.GetElapsedTime(_startedAt) >= _reportAfter)
            {
                return $"no leader has accepted this node's new address. {ExclusionMessages.AllowMove}";
            }

            return Ongoing is { IsLasting: true } ongoing ? ExclusionMessages.Unconfirmed(ongoing.Caller) : null;
        }
    }

    private Rejections? Ongoing =>
        _rejections is { } last
        && last.OwnIndex == members.Settled.Index
        && time.GetElapsedTime(last.LastAt) < _forgetAfter
            ? last
            : null;

    /// <returns>Null if the caller is served.</returns>
    public async Task<CloneRejection?> CheckAsync(
        string name,
        ProcessStamp caller,
        MembersReport claim,
        PeerChannel channel
    )
    {
        if (caller == ProcessStamp.Unknown)
        {
            return null;
        }

        var (known, own) = (members.Current.Find(name), forks.Own);
        foreach (var outdated in _acceptedAt.Where(entry => entry.Value < own.Index))
        {
            _acceptedAt.TryRemove(outdated);
        }

        var mayBeReplica =
            known?.IsReplica ?? !AddressClaim.ActsAsMember(claim, channel, members.Current.Find(options.Self.Id));
        var address = new AddressClaim(caller, claim, own.Index, mayBeReplica);
        var key = (caller, claim.Index, mayBeReplica);
        var isListed = known is not null && caller.Advertises(known.Member);
        if (isListed || address.IsConfirmedBy(own) || _acceptedAt.ContainsKey(key))
        {
            return null;
        }

        if (await IsConfirmedAsync(address, own))
        {
            _acceptedAt[key] = own.Index;
            return null;
        }

        RecordRejection(name, own.Index);
        return new CloneRejection($"{name} has a new address, which no known member has confirmed yet", IsFinal: false);
    }

    /// <summary>Asks the known members, and then consults the operator's options.</summary>
    private async Task<bool> IsConfirmedAsync(AddressClaim address, MembersReport own)
    {
        var findsLeader = false;
        var others = members.Current.Members.Where(one => !one.IsReplica && one.Id != options.Self.Id);
        await foreach (var response in Task.WhenEach(others.Select(one => AskAsync(one.Member))))
        {
            var (process, report) = await response;
            if (address.IsConfirmedBy(process) || address.IsConfirmedBy(report))
            {
                return true;
            }

            findsLeader |= report is { HasLeader: true };
        }

        // This node's own leader is no objection: it may be the caller, which has yet to commit its move.
        if (!findsLeader && edits.Confirm(address.Caller))
        {
            return true;
        }

        // A node that has lost its disk replays old lists of members, which are more outdated than its option.
        return address.MayRelyOnOptions(findsLeader || own.HasLeader)
            && (
                (own.HasLostDisk && options.SpecifiedAddresses.Any(address.Caller.Advertises))
                || Array.Exists(await AskAtJoinAsync(), address.IsConfirmedBy)
            );
    }

    private async Task<(ProcessStamp? Process, MembersReport? Report)> AskAsync(Member member)
    {
        using var link = linkTo(member);
        var report = await link.GetMembersAsync();
        return (link.Process, report);
    }

    // A rejected leader calls again with each heartbeat, so the checks share their requests.
    private Task<MembersReport?[]> AskAtJoinAsync()
    {
        lock (_gate)
        {
            if (
                _joinReports is null
                || (_joinReports.IsCompleted && time.GetElapsedTime(_joinAskedAt) >= _joinInterval)
            )
            {
                _joinAskedAt = time.GetTimestamp();

                // A node that has given up its log asks the members that it had, as if --join named them.
                var former = forks.Own.Newest is null ? members.Former : [];
                var nodes = options.IdentifyAtJoin().Concat(former.Select(Task.FromResult<Member?>));
                _joinReports = Task.WhenAll(nodes.Select(ReportOfAsync));
            }

            return _joinReports;
        }

        // The handshake checks the cluster's id, and reports a committed configuration even without a leader.
        async Task<MembersReport?> ReportOfAsync(Task<Member?> identifying) =>
            await identifying is { } node && node.Id != options.Self.Id ? (await AskAsync(node)).Report : null;
    }

    private void RecordRejection(string caller, long ownIndex)
    {
        lock (_gate)
        {
            var (before, now) = (Ongoing, time.GetTimestamp());
            var firstAt = before?.FirstAt ?? now;
            var isLasting = time.GetElapsedTime(firstAt, now) >= _reportAfter;
            _rejections = new(caller, ownIndex, firstAt, now, isLasting);
            if (isLasting && before is { IsLasting: false })
            {
                // The connection may have timed out by now, so nobody else would log the reason.
                var message = ExclusionMessages.Unconfirmed(caller);
                LogRejection(logger, message);
            }
        }
    }

    [LoggerMessage(1342, LogLevel.Warning, "{Reason}")]
    private static partial void LogRejection(ILogger logger, string reason);

    /// <summary>A series of rejections under one configuration of this node, and its latest caller.</summary>
    private sealed record Rejections(string Caller, long OwnIndex, long FirstAt, long LastAt, bool IsLasting);
}
