using Google.Protobuf;
using RaftCluster.Node.Api;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Etcd.Messages;
using RaftCluster.Node.Etcd.Rows;
using RaftCluster.Node.Etcd.Wire;
using RaftCluster.Node.Rpc;

namespace RaftCluster.Node.Etcd.Upkeep;

/// <summary>etcd's service <c>Cluster</c>. Only <c>raftctl</c> adds a member, because a new one needs more than an address.</summary>
/// <param name="api">What the node consists of.</param>
/// <param name="headers">Makes the answers' headers.</param>
/// <param name="rows">Tells whether what this node knows is the newest.</param>
internal sealed class ClusterService(NodeServices api, EtcdHeaders headers, KeyValueService rows)
{
    private static readonly EtcdStatus _noAddition = EtcdStatus.Unsupported("raftcluster: 'raftctl member add' adds a member, or its own option --join");

    /// <summary>Lists the members.</summary>
    public async ValueTask<Reply> ListAsync(EtcdCall call, MemberListRequest request) =>
        request.Linearizable && await rows.ConfirmAsync(call) is { } late
            ? late
            : Reply.Of(new MemberListResponse { Header = headers.At(0), Members = { Members() } });

    /// <summary>Refuses, and says how it is done.</summary>
    public static ValueTask<Reply> AddAsync(EtcdCall call, MemberAddRequest request) => new(_noAddition);

    /// <summary>Removes a member.</summary>
    public ValueTask<Reply> RemoveAsync(EtcdCall call, MemberRemoveRequest request) => Find(request.ID, out var refusal) is not { } member
        ? new(refusal)
        : ChangeAsync(call, new MemberChange.Remove(member.Member.Id), () => new MemberRemoveResponse { Header = headers.At(0), Members = { Members() } });

    /// <summary>Gives a learner its vote.</summary>
    public ValueTask<Reply> PromoteAsync(EtcdCall call, MemberPromoteRequest request) =>
        Find(request.ID, out var refusal) is not { } member ? new(refusal)
        : member.Configured.Role != MemberRole.Learner ? new(EtcdStatus.NotLearner)
        : ChangeAsync(
            call,
            new MemberChange.Alter(member.Member.Id) { Role = MemberRole.Voter },
            () => new MemberPromoteResponse { Header = headers.At(0), Members = { Members() } });

    /// <summary>Changes the address at which the other nodes reach a member. It has one.</summary>
    public ValueTask<Reply> UpdateAsync(EtcdCall call, MemberUpdateRequest request) =>
        request.PeerURLs is not [var url] || url.Split("://") is not ["http" or "https", var address] || Addresses.ReadPeer(address, out var peer) is not null
            ? new(EtcdStatus.BadMemberUrls)
        : Find(request.ID, out var refusal) is not { } member ? new(refusal)
        : ChangeAsync(
            call,
            new MemberChange.Alter(member.Member.Id) { Peer = peer },
            () => new MemberUpdateResponse { Header = headers.At(0), Members = { Members() } });

    /// <summary>Finds a member on the leader: a follower's list may be old.</summary>
    private MemberStatus? Find(ulong id, out EtcdStatus refusal)
    {
        var status = api.Consensus.Status;
        refusal = status.Role == Role.Leader ? EtcdStatus.MemberNotFound : LeaderCalls.AskLeader;
        return status.Role == Role.Leader ? status.Members.FirstOrDefault(known => EtcdHeaders.IdOf(known.Member.Id) == id) : null;
    }

    private async ValueTask<Reply> ChangeAsync(EtcdCall call, MemberChange change, Func<IMessage> answer)
    {
        return await api.Consensus.ChangeMembersAsync(change, call.Deadline.Token) switch
        {
            MembershipAnswer.Done => Reply.Of(answer()),
            MembershipAnswer.NotLeader => LeaderCalls.AskLeader,
            MembershipAnswer.Refused refused => refused.Reason switch
            {
                MembershipRefusal.NoSuchMember => EtcdStatus.MemberNotFound,
                MembershipRefusal.AddressTaken => EtcdStatus.PeerUrlExists,
                MembershipRefusal.WouldLoseQuorum => EtcdStatus.TooFewStarted,
                MembershipRefusal.LearnerBehind => EtcdStatus.LearnerBehind,
                MembershipRefusal.ChangeInProgress or MembershipRefusal.NobodyToLead => EtcdStatus.Unhealthy,
                _ => new EtcdStatus(StatusCode.FailedPrecondition, $"raftcluster: {refused.Detail}"),
            },
            _ => EtcdStatus.TimedOut,
        };
    }

    private IEnumerable<Messages.Member> Members() => api.Consensus.Status.Members.Select(static known => new Messages.Member
    {
        ID = EtcdHeaders.IdOf(known.Member.Id),
        Name = known.Member.Id,
        IsLearner = known.Configured.Role == MemberRole.Learner,
        ClientURLs = { Addresses.Show(known.Member.Url) },
        PeerURLs = { $"http://{known.Member.Peer}" },
    });
}
