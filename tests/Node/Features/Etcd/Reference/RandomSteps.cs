using Google.Protobuf;
using RaftCluster.Node.Features.Etcd.Messages;
using Filter = RaftCluster.Node.Features.Etcd.Messages.WatchCreateRequest.Types.FilterType;
using Order = RaftCluster.Node.Features.Etcd.Messages.RangeRequest.Types.SortOrder;
using Result = RaftCluster.Node.Features.Etcd.Messages.Compare.Types.CompareResult;
using Sort = RaftCluster.Node.Features.Etcd.Messages.RangeRequest.Types.SortTarget;
using Target = RaftCluster.Node.Features.Etcd.Messages.Compare.Types.CompareTarget;

namespace RaftCluster.Tests.Node.Features.Etcd.Reference;

/// <summary>
/// Makes requests with everything that etcd's services for rows, watches and leases take, also what they refuse.
/// </summary>
internal sealed class RandomSteps(Random random)
{
    private static readonly string[] _keys = ["a", "aa", "ab", "b", "b\0", "c", "d/1", "d/2"];
    private static readonly string[] _ends = ["\0", "b", "c", "d0", "e", "a", "aa"];
    private static readonly string[] _values = ["", "1", "2", "three", "\u00e9"];

    /// <summary>A run of requests.</summary>
    public Step[] Run()
    {
        // Watches make a run slow: etcd looks ten times a second for those that are behind.
        var watches = Once(6);
        return [.. Enumerable.Range(0, random.Next(1, 16)).Select(_ => Next(watches))];
    }

    private Step Next(bool watches) =>
        random.Next(watches ? 24 : 20) switch
        {
            < 6 => Unary("KV/Put", "kv/put", Put(), PutResponse.Parser),
            < 10 => Unary("KV/Range", "kv/range", Range(), RangeResponse.Parser),
            < 12 => Unary("KV/DeleteRange", "kv/deleterange", Delete(), DeleteRangeResponse.Parser),
            < 16 => Unary("KV/Txn", "kv/txn", Transaction(0), TxnResponse.Parser),
            16 => Once(2)
                ? Unary(
                    "KV/Compact",
                    "kv/compaction",
                    new CompactionRequest { Revision = Revision(), Physical = Once(2) },
                    CompactionResponse.Parser
                )
                : Next(watches),
            < 20 => Lease(),
            _ => Watch(),
        };

    private Step Unary(string grpc, string json, IMessage request, MessageParser answers) =>
        new(grpc, request, answers) { Json = Once(5) ? json : null };

    private Step Lease() =>
        random.Next(7) switch
        {
            < 3 => Unary(
                "Lease/LeaseGrant",
                "lease/grant",
                new LeaseGrantRequest
                {
                    TTL = One(1000, 2000, 3000, 500, 10_000_000_000),
                    ID = Once(3) ? random.Next(1, 6) : 0,
                },
                LeaseGrantResponse.Parser
            ),
            3 => Unary(
                "Lease/LeaseRevoke",
                "lease/revoke",
                new LeaseRevokeRequest { ID = LeaseId() },
                LeaseRevokeResponse.Parser
            ),
            < 6 => Unary(
                "Lease/LeaseTimeToLive",
                "lease/timetolive",
                new LeaseTimeToLiveRequest { ID = LeaseId(), Keys = Once(2) },
                LeaseTimeToLiveResponse.Parser
            ),
            _ => Unary("Lease/LeaseLeases", "lease/leases", new LeaseLeasesRequest(), LeaseLeasesResponse.Parser),
        };

    private Step Watch() =>
        new(
            "Watch/Watch",
            random.Next(6) == 0
                ? new WatchRequest { CancelRequest = new WatchCancelRequest { WatchId = random.Next(4) } }
                : new WatchRequest
                {
                    CreateRequest = new WatchCreateRequest
                    {
                        Key = Key(),
                        RangeEnd = End(),
                        StartRevision = Once(2) ? 0 : random.Next(2, 12),
                        PrevKv = Once(2),
                        Fragment = Once(4),
                        ProgressNotify = Once(4),
                        WatchId = Once(5) ? random.Next(5) : 0,
                        Filters =
                        {
                            Enumerable
                                .Repeat(0, random.Next(5) - 2 is var count and > 0 ? count : 0)
                                .Select(_ => Once(2) ? Filter.Noput : Filter.Nodelete),
                        },
                    },
                },
            Answers: null
        );

    private PutRequest Put()
    {
        var ignoresValue = Once(8);
        var ignoresLease = Once(8);
        return new PutRequest
        {
            Key = Key(),
            Value = ignoresValue && !Once(5) ? ByteString.Empty : Value(),
            Lease =
                ignoresLease && !Once(5) ? 0
                : Once(3) ? LeaseId()
                : 0,
            PrevKv = Once(3),
            IgnoreValue = ignoresValue,
            IgnoreLease = ignoresLease,
        };
    }

    private DeleteRangeRequest Delete() =>
        new()
        {
            Key = Key(),
            RangeEnd = End(),
            PrevKv = Once(2),
        };

    /// <summary>
    /// Without orders that there are not: etcd ends over one. It never serves a watch from a negative revision.
    /// </summary>
    private RangeRequest Range() =>
        new()
        {
            Key = Key(),
            RangeEnd = Once(4) ? ByteString.Empty : End(),
            Limit = Once(2) ? 0 : random.Next(-1, 5),
            Revision = Once(2) ? 0 : Revision(),
            SortOrder = Once(2) ? Order.None : (Order)random.Next(3),
            SortTarget = Once(2) ? Sort.Key : (Sort)random.Next(5),
            Serializable = Once(3),
            KeysOnly = Once(5),
            CountOnly = Once(6),
            MinModRevision = Once(6) ? Revision() : 0,
            MaxModRevision = Once(6) ? Revision() : 0,
            MinCreateRevision = Once(6) ? Revision() : 0,
            MaxCreateRevision = Once(6) ? Revision() : 0,
        };

    private TxnRequest Transaction(int depth) =>
        new()
        {
            Compare = { Several(3, Compare) },
            Success = { Several(4, () => Operation(depth)) },
            Failure = { Several(3, () => Operation(depth)) },
        };

    private RequestOp Operation(int depth) =>
        random.Next(depth < 2 ? 12 : 10) switch
        {
            < 5 => new RequestOp { RequestPut = Put() },
            < 8 => new RequestOp { RequestRange = Range() },
            < 10 => Once(20) ? new RequestOp() : new RequestOp { RequestDeleteRange = Delete() },
            _ => new RequestOp { RequestTxn = Transaction(depth + 1) },
        };

    private Compare Compare()
    {
        var compare = new Compare
        {
            Key = Key(),
            RangeEnd = End(),
            Result = (Result)random.Next(4),
            Target = (Target)random.Next(5),
        };
        // Now and then the number is of another kind than the comparison.
        switch (Once(12) ? (Target)random.Next(6) : compare.Target)
        {
            case Target.Version:
                compare.Version = random.Next(4);
                break;
            case Target.Create:
                compare.CreateRevision = Once(2) ? 0 : Revision();
                break;
            case Target.Mod:
                compare.ModRevision = Once(2) ? 0 : Revision();
                break;
            case Target.Value:
                compare.Value = Value();
                break;
            case Target.Lease:
                compare.Lease = LeaseId();
                break;
        }

        return compare;
    }

    private IEnumerable<T> Several<T>(int most, Func<T> make) =>
        Enumerable.Range(0, random.Next(most + 1)).Select(_ => make());

    private ByteString Key() => Once(40) ? ByteString.Empty : ByteString.CopyFromUtf8(One(_keys));

    private ByteString End() => Once(2) ? ByteString.Empty : ByteString.CopyFromUtf8(One(_ends));

    private ByteString Value() => ByteString.CopyFromUtf8(One(_values));

    private long Revision() => random.Next(1, 12);

    private long LeaseId() => random.Next(4);

    private bool Once(int times) => random.Next(times) == 0;

    private T One<T>(params T[] choices) => choices[random.Next(choices.Length)];
}
