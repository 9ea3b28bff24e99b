using Google.Protobuf;
using Google.Protobuf.Collections;
using RaftCluster.Node.Api;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Features.Etcd.Messages;
using RaftCluster.Node.Features.Etcd.Wire;
using RaftCluster.Node.Platform.Configuration;

namespace RaftCluster.Node.Features.Etcd.Upkeep;

/// <summary>
/// etcd's <c>Cluster</c> service, which lists and changes the members. etcd's tools add a member by its peer address
/// alone, before its node runs. Until that node joins, it is an <see cref="UnstartedMember"/>: a learner with a
/// placeholder name.
/// </summary>
/// <param name="rows">Waits until this node is up to date, for a linearizable list.</param>
internal sealed class ClusterService(IConsensus consensus, NodeOptions options, EtcdHeaders headers, EtcdReads rows)
{
    private string Scheme => options.Security.Certificates is null ? "http" : "https";

    /// <summary>
    /// Whether an etcd id belongs to a member. The id derives from the name, so it changes when the node joins. The
    /// placeholder's id still counts, because the tool that added the member knows only that one.
    /// </summary>
    public static bool HasId(Consensus.Member member, ulong id) =>
        EtcdHeaders.IdOf(member.Id) == id || EtcdHeaders.IdOf(UnstartedMember.NameOf(member.Peer)) == id;

    public async ValueTask<Reply> ListAsync(EtcdCall call, MemberListRequest request) =>
        request.Linearizable && await rows.ConfirmAsync(call) is { } error
            ? error
            : Reply.Of(new MemberListResponse { Header = Header(), Members = { Members() } });

    /// <summary>
    /// Adds a placeholder for the node that will join with a peer address. A voter gets its vote when it has caught up.
    /// </summary>
    public ValueTask<Reply> AddAsync(EtcdCall call, MemberAddRequest request)
    {
        // Every member needs a distinct HTTP address. Until the node reports its own, the peer address is used.
        // ReadUrl returns an error, or null.
        if (
            ReadPeer(request.PeerURLs) is not { } peer
            || Addresses.ReadUrl($"{Scheme}://{peer}", out var url) is not null
        )
        {
            return new(EtcdStatus.BadMemberUrls);
        }

        var status = consensus.Status;

        // A follower's list may be stale. This marker makes the node forward the call to the leader.
        if (status.Role != Role.Leader)
        {
            return new(LeaderCalls.ForwardToLeader);
        }

        if (status.Members.Any(known => known.Member.Peer.Equals(peer)))
        {
            return new(EtcdStatus.PeerUrlExists);
        }

        var added = new ConfiguredMember(
            new Consensus.Member(UnstartedMember.NameOf(peer), url, peer),
            MemberRole.Learner,
            request.IsLearner ? Promotion.Manual : Promotion.Auto
        );
        return ChangeAsync(
            call,
            new MemberChange.Add(added.Member, added.Promotion),
            () =>
                new MemberAddResponse
                {
                    Header = Header(),
                    Member = ToMessage(added),
                    Members = { Members() },
                }
        );
    }

    public ValueTask<Reply> RemoveAsync(EtcdCall call, MemberRemoveRequest request) =>
        Find(request.ID, out var rejection) is not { } member
            ? new(rejection)
            : ChangeAsync(
                call,
                new MemberChange.Remove(member.Member.Id),
                () => new MemberRemoveResponse { Header = Header(), Members = { Members() } }
            );

    public ValueTask<Reply> PromoteAsync(EtcdCall call, MemberPromoteRequest request)
    {
        if (Find(request.ID, out var rejection) is not { } member)
        {
            return new(rejection);
        }

        if (member.Configured.Role != MemberRole.Learner)
        {
            return new(EtcdStatus.NotLearner);
        }

        return ChangeAsync(
            call,
            new MemberChange.Alter(member.Member.Id) { Role = MemberRole.Voter },
            () => new MemberPromoteResponse { Header = Header(), Members = { Members() } }
        );
    }

    /// <summary>Changes a member's peer address. A member has exactly one.</summary>
    public ValueTask<Reply> UpdateAsync(EtcdCall call, MemberUpdateRequest request)
    {
        if (ReadPeer(request.PeerURLs) is not { } peer)
        {
            return new(EtcdStatus.BadMemberUrls);
        }

        if (Find(request.ID, out var rejection) is not { } member)
        {
            return new(rejection);
        }

        return ChangeAsync(
            call,
            new MemberChange.Alter(member.Member.Id) { Peer = peer },
            () => new MemberUpdateResponse { Header = Header(), Members = { Members() } }
        );
    }

    /// <summary>The header of a response. Members are not rows, so it names no revision.</summary>
    private ResponseHeader Header() => headers.At(revision: 0);

    /// <summary>Parses a list with exactly one URL; null for any other list, or an invalid URL.</summary>
    private static PeerAddress? ReadPeer(RepeatedField<string> urls) =>
        urls is [var url]
        && url.Split("://") is ["http" or "https", var address]
        && Addresses.ReadPeer(address, out var peer) is null
            ? peer
            : null;

    /// <summary>Finds a member on the leader, because a follower's list may be stale.</summary>
    /// <returns>
    /// The member, or null. With null, <paramref name="rejection"/> is "not found" on the leader. On a follower it is
    /// the marker that makes the node forward the call.
    /// </returns>
    private MemberStatus? Find(ulong id, out EtcdStatus rejection)
    {
        var status = consensus.Status;
        rejection = status.Role == Role.Leader ? EtcdStatus.MemberNotFound : LeaderCalls.ForwardToLeader;
        return status.Role == Role.Leader ? status.Members.FirstOrDefault(known => HasId(known.Member, id)) : null;
    }

    /// <summary>
    /// Applies a change of the members. On success it builds the response, which then has the new members. Otherwise it
    /// translates the rejection into etcd's error.
    /// </summary>
    private static async ValueTask<Reply> ChangeAsync(EtcdCall call, MemberChange change, Func<IMessage> response)
    {
        // This checks the right to change members, and leaves the list of members or the rejection in call.Result.
        await ClusterRequests.ChangeMembersAsync(call, change, body: default);
        if (call.Result is Result.MembersListed)
        {
            return Reply.Of(response());
        }

        return (call.Result as Result.Rejected)?.Problem.Code switch
        {
            ProblemCode.NoSuchMember => EtcdStatus.MemberNotFound,
            ProblemCode.AddressTaken => EtcdStatus.PeerUrlExists,
            ProblemCode.WouldLoseQuorum => EtcdStatus.TooFewStarted,
            ProblemCode.LearnerBehind => EtcdStatus.LearnerBehind,
            ProblemCode.ChangeInProgress or ProblemCode.LeaderNotChanged => EtcdStatus.Unhealthy,
            _ => EtcdRejections.Of(call, call.Result),
        };
    }

    private IEnumerable<Messages.Member> Members() =>
        consensus.Status.Members.Select(known => ToMessage(known.Configured));

    private Messages.Member ToMessage(ConfiguredMember known)
    {
        var message = new Messages.Member
        {
            ID = EtcdHeaders.IdOf(known.Id),
            PeerURLs = { $"{Scheme}://{known.Member.Peer}" },
        };
        if (UnstartedMember.Is(known))
        {
            // etcd's tools recognize a member that has not started by its empty name. One that was added as a voter is
            // reported as such, although it stays a learner here until it has caught up.
            message.IsLearner = known.Promotion != Promotion.Auto;
            return message;
        }

        message.Name = known.Id;
        message.IsLearner = !known.IsVoter;
        message.ClientURLs.Add(Addresses.Format(known.Member.Url));
        return message;
    }
}
