using CsCheck;
using RaftCluster.Node.Features.Etcd.Snapshots;
using RaftCluster.Tests.StateMachine;

namespace RaftCluster.Tests.Node.Features.Etcd.Snapshots;

public sealed class SortedRecordsTests
{
    [Fact]
    public void Records_come_in_numeric_order_however_little_memory_there_is() =>
        Gen.Select(
                Gen.Select(Gen.Long[1, 50], Gen.Frequency((9, Gen.Int[1, 40]), (1, Gen.Int[1, 300_000]))).Array[0, 300],
                Gen.Int[1, 100_000]
            )
            .Seeded()
            .Sample(
                (records, most) =>
                {
                    using var folder = new TemporaryFolder();
                    using var sorted = new SortedRecords(folder.Path, most, static _ => true);
                    foreach (var (number, length) in records)
                    {
                        sorted.Add(number, length).Fill((byte)number);
                    }

                    sorted.Complete();
                    // Wine keeps the name of a deleted file until it is closed.
                    Assert.True(Needs.IsWine || Directory.GetFileSystemEntries(folder.Path).Length == 0);
                    var expected = records
                        .OrderBy(record => record.Item1)
                        .Select(record => (record.Item1, record.Item2));
                    // The same each time.
                    for (var time = 0; time < 2; time++)
                    {
                        var read = new List<(long, int)>();
                        foreach (var (number, record) in sorted.Read())
                        {
                            Assert.False(record.Span.ContainsAnyExcept((byte)number));
                            read.Add((number, record.Length));
                        }

                        Assert.Equal(expected, read);
                    }
                },
                iter: 60
            );

    [Fact]
    public void Sorting_writes_nothing_to_a_disk_without_room()
    {
        using var folder = new TemporaryFolder();
        using var sorted = new SortedRecords(folder.Path, 100, static bytes => bytes < 100);
        sorted.Add(1, 90);
        Assert.Throws<NoDiskSpaceException>(() => sorted.Add(2, 90));
        Assert.Empty(Directory.GetFileSystemEntries(folder.Path));
    }
}
