using System.Buffers.Binary;
using System.IO.Hashing;
using RaftCluster.Node.Api;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Consistency;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Features.Etcd.Messages;
using RaftCluster.Node.Features.Etcd.Rows;
using RaftCluster.Node.Features.Etcd.Wire;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Etcd.Upkeep;

/// <summary>
/// etcd's <c>Maintenance</c> service: status, alarms, hashes and leadership transfer. <see cref="SnapshotService"/> has
/// its method <c>Snapshot</c>.
/// </summary>
internal sealed class MaintenanceService(
    Http.HttpServices api,
    NodeSession session,
    EtcdHeaders headers,
    EtcdProposals proposals
)
{
    private static readonly EtcdStatus _noActivation = EtcdStatus.Unsupported(
        "raftcluster: alarms can't be activated manually; only low disk space or a quota raises an alarm"
    );

    private readonly Alarms _alarms = new(api, session);

    public async ValueTask<Reply> StatusAsync(EtcdCall call, StatusRequest request)
    {
        var alarms = await _alarms.FindAsync();
        var status = api.Consensus.Status;
        var bytes = api.Store.Statistics.Families.Sum(static family => family.FileBytes + family.MemoryBytes);
        var response = new StatusResponse
        {
            Header = Header(),
            Version = api.Options.EtcdVersion.ToString(),
            DbSize = bytes,
            DbSizeInUse = bytes,
            // Report the size that the store can reach before the disk is low; 0 if the disk is not monitored.
            DbSizeQuota = api.Space?.Current is { } space
                ? bytes + Math.Max(0, space.Free - space.Reserve - space.Working)
                : 0,
            DowngradeInfo = new DowngradeInfo(),
            Leader = status.Leader is { } leads ? EtcdHeaders.IdOf(leads.Id) : 0,
            RaftIndex = (ulong)status.CommitIndex,
            RaftTerm = (ulong)status.Term,
            RaftAppliedIndex = (ulong)status.AppliedIndex,
            IsLearner = status.Role == Role.Learner,
            StorageVersion = api.Options.EtcdVersion.ToString(fieldCount: 2),
        };
        if (status.DiskHealth == DiskHealth.Stalled)
        {
            response.Errors.Add($"raftcluster: {status.DiskProblem}");
        }

        if (status.Leader is null)
        {
            response.Errors.Add(EtcdStatus.NoLeader.Text);
        }

        response.Errors.AddRange(
            alarms.Select(static member => FormattableString.Invariant($"memberID:{member} alarm:NOSPACE "))
        );
        return Reply.Of(response);
    }

    /// <summary>
    /// Lists the alarms, or disarms the quota's alarm. An alarm also ends by itself when there is free space again.
    /// </summary>
    public async ValueTask<Reply> AlarmAsync(EtcdCall call, AlarmRequest request)
    {
        if (request.Action == AlarmRequest.Types.AlarmAction.Activate)
        {
            return _noActivation;
        }

        // The only alarm that a member can have here is NOSPACE, so none has CORRUPT.
        IEnumerable<ulong> members = request.Alarm == AlarmType.Corrupt ? [] : await _alarms.FindAsync();
        if (request.Action == AlarmRequest.Types.AlarmAction.Deactivate)
        {
            if ((call.CheckRight(Right.Admin) ?? await DisarmAsync(call, request)) is { } rejection)
            {
                return rejection;
            }

            // The response lists the alarms that ended. The alarm of a low disk stays.
            members = members.Except(await _alarms.FindAsync());
        }

        var alarms = members.Select(static member => new AlarmMember { MemberID = member, Alarm = AlarmType.Nospace });
        return Reply.Of(new AlarmResponse { Header = Header(), Alarms = { alarms } });
    }

    /// <summary>Does nothing, because space is reclaimed continuously.</summary>
    public ValueTask<Reply> DefragmentAsync(EtcdCall call, DefragmentRequest request) =>
        new(Reply.Of(new DefragmentResponse { Header = Header() }));

    /// <summary>The hash of all rows, which nodes at the same revision share.</summary>
    public async ValueTask<Reply> HashAsync(EtcdCall call, HashRequest request)
    {
        using var rows = session.Read();
        var hash = await HashOfAsync(rows, rows.Position.Revision, call.Aborted);
        return Reply.Of(new HashResponse { Header = headers.At(rows.Position.Revision), Hash = hash });
    }

    /// <summary>The hash of the rows as they were at a revision.</summary>
    public async ValueTask<Reply> HashRowsAsync(EtcdCall call, HashKVRequest request)
    {
        using var rows = session.Read();
        var revision = request.Revision > 0 ? request.Revision : rows.Position.Revision;
        return RangeResponses.CheckRevision(rows, revision)
            ?? Reply.Of(
                new HashKVResponse
                {
                    Header = headers.At(rows.Position.Revision),
                    Hash = await HashOfAsync(rows, revision, call.Aborted),
                    CompactRevision = rows.OldestRevision,
                    HashRevision = revision,
                }
            );
    }

    /// <summary>Transfers the leadership. The client must send this to the leader.</summary>
    public async ValueTask<Reply> MoveLeaderAsync(EtcdCall call, MoveLeaderRequest request)
    {
        if (api.Consensus.Leadership.Role != Role.Leader)
        {
            return EtcdStatus.NotLeader;
        }

        if (
            api.Consensus.Status.Members.FirstOrDefault(member => ClusterService.HasId(member.Member, request.TargetID))
            is not { } to
        )
        {
            return EtcdStatus.BadTransferee;
        }

        await LeadershipRequests.TransferAsync(
            call.ForwardAs(new("Maintenance/MoveLeader", MoveLeaderResponse.Parser), request),
            to.Member.Id,
            body: []
        );
        // The transfer has left its result in the call.
        return call.Result switch
        {
            Result.LeaderReported => Reply.Of(new MoveLeaderResponse { Header = Header() }),
            Result.Rejected { Problem.Code: ProblemCode.LeaderNotChanged } => EtcdStatus.BadTransferee,
            var other => EtcdRejections.Of(call, other),
        };
    }

    /// <summary>
    /// Ends the quota's alarm, by forgetting the last write that the quota has rejected. Returns the error, or null.
    /// </summary>
    private async ValueTask<EtcdStatus?> DisarmAsync(EtcdCall call, AlarmRequest request) =>
        request.Alarm == AlarmType.Nospace
            ? (await proposals.ProposeAsync(EntryCodec.EncodeTransaction(Notes.ForgetRejection), call)).Status
            : null;

    private ResponseHeader Header() => headers.At(api.Store.Applied.Revision);

    private async ValueTask<uint> HashOfAsync(IRowReader rows, long revision, CancellationToken aborted)
    {
        var hash = new Crc32();
        // Seed the hash. Without rows it would be 0, which tools read as no hash.
        hash.Append("kv"u8);
        var numbers = new byte[8 * 4];
        var pace = new Pace(api.LongReads);
        foreach (var row in rows.Range(TableNames.KeyValue, KeyRange.All, revision))
        {
            BinaryPrimitives.WriteInt64LittleEndian(numbers, row.Created);
            BinaryPrimitives.WriteInt64LittleEndian(numbers.AsSpan(8), row.Revision);
            BinaryPrimitives.WriteInt64LittleEndian(numbers.AsSpan(16), row.Version);
            BinaryPrimitives.WriteInt64LittleEndian(numbers.AsSpan(24), row.Lease);
            hash.Append(row.Key.Span);
            hash.Append(row.Value.Span);
            hash.Append(numbers);
            // Share the thread: a long scan continues in time slices, outside the thread pool.
            if (pace.IsLate)
            {
                await pace.YieldAsync(aborted);
            }
        }

        // Return to the thread pool.
        await pace.EndAsync();
        return hash.GetCurrentHashAsUInt32();
    }
}
