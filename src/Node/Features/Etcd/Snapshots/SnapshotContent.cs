using System.Buffers.Binary;
using Google.Protobuf;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Features.Etcd.Messages;
using RaftCluster.Node.Features.Etcd.Rows;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Etcd.Snapshots;

/// <summary>
/// Builds the buckets of an etcd snapshot from a view's rows and leases, as if all history below the view's revision
/// had been compacted.
/// </summary>
internal static class SnapshotContent
{
    /// <summary>
    /// etcd stores a row under the key <c>revision:i64, '_', sub-revision:i64</c>, big-endian. The sub-revision numbers
    /// the rows of one transaction. This is its offset.
    /// </summary>
    private const int SubRevisionOffset = sizeof(long) + 1;

    /// <summary>Sorts the rows of a view as etcd stores them: by the revision that wrote them.</summary>
    public static void Sort(IRowReader view, SortedRecords rows, CancellationToken stop)
    {
        foreach (var row in view.Range(TableNames.KeyValue, KeyRange.All, view.Position.Revision))
        {
            stop.ThrowIfCancellationRequested();
            var message = RangeResponses.ToKeyValue(row);
            message.WriteTo(rows.Add(row.Revision, message.CalculateSize()));
        }

        rows.Complete();
    }

    /// <summary>
    /// The buckets (the tables of etcd's bbolt file), in the order of their names. Those for members, users and alarms
    /// are empty, because the new cluster has its own.
    /// </summary>
    public static IReadOnlyList<BoltBucket> Of(
        in AppliedPosition position,
        SortedRecords rows,
        IEnumerable<(long Id, TimeSpan Ttl)> leases
    )
    {
        var revision = new byte[SubRevisionOffset + sizeof(long)];
        WriteRevision(revision, position.Revision, sub: 0);
        return
        [
            new("alarm", []),
            new("auth", []),
            new("authRoles", []),
            new("authUsers", []),
            new("cluster", []),
            new("key", Rows(rows)),
            new(
                "lease",
                [
                    .. leases
                        .OrderBy(static lease => lease.Id)
                        .Select(static lease => new BoltRow(Number(lease.Id), Lease(lease))),
                ]
            ),
            new("members", []),
            new("members_removed", []),
            new(
                "meta",
                [
                    new("consistent_index"u8.ToArray(), Number(position.Index)),
                    new("finishedCompactRev"u8.ToArray(), revision),
                    new("scheduledCompactRev"u8.ToArray(), revision),
                    new("term"u8.ToArray(), Number(position.Term)),
                ]
            ),
        ];
    }

    /// <summary>
    /// Keys the rows as etcd does, by revision and sub-revision. The key's buffer is reused, so each row is valid only
    /// until the next is read.
    /// </summary>
    private static IEnumerable<BoltRow> Rows(SortedRecords rows)
    {
        var key = new byte[SubRevisionOffset + sizeof(long)];
        var last = 0L;
        var sub = 0L;
        foreach (var (revision, record) in rows.Read())
        {
            sub = revision == last ? sub + 1 : 0;
            last = revision;
            WriteRevision(key, revision, sub);
            yield return new BoltRow(key, record);
        }
    }

    /// <summary>Encodes a lease. etcd stores its TTL in whole seconds, so that is rounded up.</summary>
    private static byte[] Lease((long Id, TimeSpan Ttl) lease) =>
        new StoredLease { ID = lease.Id, TTL = Math.Max(1, (long)Math.Ceiling(lease.Ttl.TotalSeconds)) }.ToByteArray();

    private static byte[] Number(long value)
    {
        var bytes = new byte[sizeof(long)];
        BinaryPrimitives.WriteInt64BigEndian(bytes, value);
        return bytes;
    }

    private static void WriteRevision(Span<byte> key, long revision, long sub)
    {
        BinaryPrimitives.WriteInt64BigEndian(key, revision);
        key[SubRevisionOffset - 1] = (byte)'_';
        BinaryPrimitives.WriteInt64BigEndian(key[SubRevisionOffset..], sub);
    }
}
