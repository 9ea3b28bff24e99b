using System.Buffers.Binary;
using System.IO.Hashing;
using RaftCluster.Node.Api;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Etcd.Messages;
using RaftCluster.Node.Etcd.Rows;
using RaftCluster.Node.Etcd.Wire;
using RaftCluster.Node.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Etcd.Upkeep;

/// <summary>etcd's service <c>Maintenance</c>.</summary>
/// <param name="api">What the node consists of.</param>
/// <param name="headers">Makes the answers' headers.</param>
internal sealed class MaintenanceService(NodeServices api, EtcdHeaders headers)
{
    /// <summary>The version of etcd's protocol that is spoken. Clients read numbers from it, so it has nothing else.</summary>
    public const string Version = "3.5.16";

    /// <summary>Tells how this node is.</summary>
    public ValueTask<Reply> StatusAsync(EtcdCall call, StatusRequest request)
    {
        var status = api.Consensus.Status;
        var bytes = api.Store.Figures.Families.Sum(static family => family.FileBytes + family.MemoryBytes);
        var answer = new StatusResponse
        {
            Header = Header(),
            Version = Version,
            DbSize = bytes,
            DbSizeInUse = bytes,
            Leader = status.Leader is { } leads ? EtcdHeaders.IdOf(leads.Id) : 0,
            RaftIndex = (ulong)status.CommitIndex,
            RaftTerm = (ulong)status.Term,
            RaftAppliedIndex = (ulong)status.AppliedIndex,
            IsLearner = status.Role == Role.Learner,
            StorageVersion = "3.5",
        };
        if (status.Leader is null)
        {
            answer.Errors.Add(EtcdStatus.NoLeader.Text);
        }

        return new(Reply.Of(answer));
    }

    /// <summary>Tells which disks are low. Such an alarm ends by itself, when there is room.</summary>
    public ValueTask<Reply> AlarmAsync(EtcdCall call, AlarmRequest request)
    {
        var answer = new AlarmResponse { Header = Header() };
        if (api.Space?.Look().IsLow == true && request.Alarm != AlarmType.Corrupt)
        {
            answer.Alarms.Add(new AlarmMember { MemberID = EtcdHeaders.IdOf(api.Options.Node), Alarm = AlarmType.Nospace });
        }

        return new(Reply.Of(answer));
    }

    /// <summary>Has nothing to do: room is given back all the time.</summary>
    public ValueTask<Reply> DefragmentAsync(EtcdCall call, DefragmentRequest request) =>
        new(call.Refuse(Right.Admin) is { } denied ? denied : Reply.Of(new DefragmentResponse { Header = Header() }));

    /// <summary>The hash of all rows, which nodes at the same revision share.</summary>
    public ValueTask<Reply> HashAsync(EtcdCall call, HashRequest request)
    {
        if (call.Refuse(Right.Admin) is { } denied)
        {
            return new(denied);
        }

        using var rows = api.Store.Read();
        return new(Reply.Of(new HashResponse { Header = headers.At(rows.Position.Revision), Hash = HashOf(rows, rows.Position.Revision) }));
    }

    /// <summary>The hash of the rows as they were at a revision.</summary>
    public ValueTask<Reply> HashRowsAsync(EtcdCall call, HashKVRequest request)
    {
        if (call.Refuse(Right.Admin) is { } denied)
        {
            return new(denied);
        }

        using var rows = api.Store.Read();
        var revision = request.Revision > 0 ? request.Revision : rows.Position.Revision;
        return new(RangeAnswer.CheckRevision(rows, revision) is { } missing ? missing : Reply.Of(new HashKVResponse
        {
            Header = headers.At(rows.Position.Revision),
            Hash = HashOf(rows, revision),
            CompactRevision = rows.OldestRevision,
            HashRevision = revision,
        }));
    }

    /// <summary>Hands the leadership over. A client asks the leader itself.</summary>
    public async ValueTask<Reply> MoveLeaderAsync(EtcdCall call, MoveLeaderRequest request)
    {
        if (call.Refuse(Right.Admin) is { } denied)
        {
            return denied;
        }

        if (api.Consensus.Leadership.Role != Role.Leader)
        {
            return EtcdStatus.NotLeader;
        }

        return api.Consensus.Status.Members.FirstOrDefault(member => EtcdHeaders.IdOf(member.Member.Id) == request.TargetID) is not { } to
            ? EtcdStatus.BadTransferee
            : await api.Consensus.HandOverAsync(to.Member.Id, call.Deadline.Token) switch
            {
                LeadershipResult.Done => Reply.Of(new MoveLeaderResponse { Header = Header() }),
                LeadershipResult.NotLeader => EtcdStatus.NotLeader,
                _ => EtcdStatus.BadTransferee,
            };
    }

    private ResponseHeader Header() => headers.At(api.Store.Applied.Revision);

    private static uint HashOf(IRowReader rows, long revision)
    {
        var hash = new Crc32();
        // Tools take 0 for no hash, which is what no rows would come to.
        hash.Append("kv"u8);
        Span<byte> numbers = stackalloc byte[8 * 4];
        foreach (var row in rows.Range(TableNames.KeyValue, KeyRange.All, revision))
        {
            BinaryPrimitives.WriteInt64LittleEndian(numbers, row.Created);
            BinaryPrimitives.WriteInt64LittleEndian(numbers[8..], row.Revision);
            BinaryPrimitives.WriteInt64LittleEndian(numbers[16..], row.Version);
            BinaryPrimitives.WriteInt64LittleEndian(numbers[24..], row.Lease);
            hash.Append(row.Key.Span);
            hash.Append(row.Value.Span);
            hash.Append(numbers);
        }

        return hash.GetCurrentHashAsUInt32();
    }
}
