using System.Text;
using CsCheck;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Replicas;
using RaftCluster.StateMachine.Versions;
using RaftCluster.StateMachine.Versions.Merging;

namespace RaftCluster.Tests.StateMachine.Replicas;

/// <summary>What a copy of a leaderless table keeps on its disk, and tells the others.</summary>
public sealed class CopyFormatTests
{
    private static readonly Gen<RowVersion> AnyVersion = Gen.Select(
        Gen.Long[1, 9],
        Gen.ULong[1, 3],
        Gen.Bool,
        Gen.Byte.Array[0, 3],
        Gen.Int[0, 2],
        (time, origin, isDelete, value, ttl) =>
            new RowVersion(
                Stamp.At(time, origin),
                isDelete,
                isDelete ? default : new ReplicaValue(1, 2, ttl, value).Encode()
            )
    );

    [Fact]
    public void The_bytes_are_those_of_format_1()
    {
        var value = new RowVersion(
            Stamp.At(1_700_000_000_123_456, 7),
            false,
            new ReplicaValue(1_700_000_000_000_000, 3, 1_800_000, "{\"a\":1}"u8.ToArray()).Encode()
        );
        var gone = new RowVersion(Stamp.At(1_700_000_000_123_457, 8), true, default);
        Golden.Matches("copy-1-one", ReplicaRecord.Encode(value));
        Golden.Matches("copy-1-deleted", ReplicaRecord.Encode(gone));
        Golden.Matches(
            "copy-1-several",
            ReplicaRecord.Encode(RowVersions.Of(VersionVector.Of([(7, 5), (9, 1)]), [value, gone]))
        );

        var entry = new ReplicaEntry();
        entry.Add(ReplicaChangeKind.Put, StorageKeys.Of(812, "42"u8), ReplicaRecord.Encode(gone));
        entry.Add(ReplicaChangeKind.Remove, StorageKeys.Of(812, "43"u8));
        entry.Add(ReplicaChangeKind.DropTable, StorageKeys.Of(811, []));
        entry.Add(ReplicaChangeKind.Note, "origin"u8, BitConverter.GetBytes(7UL));
        Golden.Matches("copy-1-entry", entry.End());
    }

    [Fact]
    public void Branches_and_moved_expiries_keep_their_bytes()
    {
        var forms = new Dictionary<string, ColumnForm> { ["n"] = new(ColumnRule.Sum), ["s"] = new(ColumnRule.Set) };
        var head = new ReplicaValue(1, 1, 1000, default) { ExpiryChangedAt = 9 }.Encode();
        var both = Write(7, """{"n":5,"s":["a"]}""").Merge(Write(8, """{"n":1,"s":[2]}"""));
        var record = ReplicaRecord.Encode(RowVersions.Of(both));
        Golden.Matches("copy-1-branches", record);

        var read = ReplicaValue.Read(ReplicaRecord.TryRead(record)!.Newest!.Content);
        Assert.Equal((9L, 1000L), (read.ExpiryChangedAt, read.TtlMs));
        Assert.Equal("""{"n":6,"s":["a",2]}"""u8.ToArray(), read.Value.ToArray());

        MergedRow Write(ulong origin, string json)
        {
            var edit = new MergedEdit(MergedRow.None, Stamp.At(5, origin), forms);
            edit.Put(System.Text.Encoding.UTF8.GetBytes(json));
            return edit.End(head, mayBranch: true);
        }
    }

    [Fact]
    public void Format_1_is_read_as_it_was_written()
    {
        var one = ReplicaRecord.Read(Golden.Read("copy-1-one"));
        var value = ReplicaValue.Read(one.Newest!.Content);
        Assert.Equal(Stamp.At(1_700_000_000_123_456, 7), one.Newest.Stamp);
        Assert.Equal(
            (1_700_000_000_000_000, 3u, 1_800_000, "{\"a\":1}"),
            (value.Created, value.Writes, value.TtlMs, Encoding.UTF8.GetString(value.Value.Span))
        );
        Assert.True(ReplicaRecord.Read(Golden.Read("copy-1-deleted")).Newest!.IsDelete);
        var several = ReplicaRecord.Read(Golden.Read("copy-1-several"));
        Assert.Equal([true, false], several.Versions.Select(version => version.IsDelete));
        Assert.Equal([7UL, 8UL, 9UL], several.Seen.Origins.Select(origin => origin.Origin));

        var changes = new List<string>();
        ReplicaEntry.Read(
            Golden.Read("copy-1-entry"),
            (kind, key, bytes) => changes.Add($"{kind} {key.Length} {bytes.Length}")
        );
        Assert.Equal(["Put 10 19", "Remove 10 0", "DropTable 8 0", "Note 6 8"], changes);
    }

    [Fact]
    public void Merging_records_is_the_same_in_any_order_and_grouping() =>
        AnyVersion
            .Array[3]
            .Seeded()
            .Sample(static versions =>
            {
                var (a, b, c) = (
                    ReplicaRecord.Encode(versions[0]),
                    ReplicaRecord.Encode(versions[1]),
                    ReplicaRecord.Encode(versions[2])
                );
                Assert.Equal(ReplicaRecord.Merge(a, b).ToArray(), ReplicaRecord.Merge(b, a).ToArray());
                Assert.Equal(
                    ReplicaRecord.Merge(ReplicaRecord.Merge(a, b), c).ToArray(),
                    ReplicaRecord.Merge(a, ReplicaRecord.Merge(b, c)).ToArray()
                );
            });

    [Fact]
    public void Merge_that_adds_nothing_returns_the_same_record() =>
        AnyVersion
            .Array[1, 3]
            .Seeded()
            .Sample(static versions =>
            {
                ReadOnlyMemory<byte> record = ReplicaRecord.Encode(
                    RowVersions.Of(VersionVector.Empty, versions.DistinctBy(version => version.Stamp))
                );
                Assert.True(ReplicaRecord.Merge(record, record.ToArray()).Equals(record));
                Assert.True(ReplicaRecord.Merge(record, default).Equals(record));
            });

    [Fact, Long]
    public void Any_bytes_are_read_or_noticed_and_nothing_worse() =>
        Gen
            .Byte.Array[0, 60]
            .Seeded()
            .Sample(
                static bytes =>
                {
                    if (bytes.Length > 1)
                    {
                        (bytes[0], bytes[1]) = (1, (byte)(1 + (bytes[1] % 2)));
                    }

                    try
                    {
                        _ = ReplicaRecord.Read(bytes);
                        ReplicaEntry.Read(bytes, static (_, _, _) => { });
                        return true;
                    }
                    catch (ExpectationException)
                    {
                        return true;
                    }
                },
                iter: 20_000
            );
}
