using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Storage;
using static RaftCluster.Tests.StateMachine.Entries;

namespace RaftCluster.Tests.StateMachine;

/// <summary>Writes and rewrites share the last room of a disk.</summary>
public sealed class TightDiskTests : IDisposable
{
    private readonly TemporaryFolder _folder = new();

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public void Dispose() => _folder.Dispose();

    [Fact]
    public async Task Deletes_and_flushes_go_on_while_rewrites_are_put_off()
    {
        using var store = RowStore.Open(_folder.Path);

        // More files than RocksDB lets gather before it stops all writes.
        await Task.Run(
                () =>
                {
                    for (var round = 0; round < 50; round++)
                    {
                        store.SetAvailableSpace(0);
                        store.Do(Delete($"k{round - 1}"), Put($"k{round}"));
                        store.Flush();
                    }
                },
                Cancellation
            )
            .WaitAsync(Cancellation);

        Assert.Equal(["k49"], store.Keys(KeyRange.All));
        Assert.InRange(Directory.GetFiles(_folder.Path, "*.sst").Length, 100, 1000);
    }

    [Fact]
    public void Long_write_on_a_tight_disk_waits_for_the_end_of_a_rewrite() =>
        WithDatabase(database =>
        {
            database.Space.Set(-1);
            var (isRewritten, cameAfter) = (false, false);
            var writer = new Thread(() =>
            {
                database.Space.BeforeWrite(2 << 20);
                cameAfter = Volatile.Read(ref isRewritten);
            });

            database.Space.RunUnlimited(() =>
            {
                writer.Start();
                SpinWait.SpinUntil(() => !writer.IsAlive || writer.ThreadState.HasFlag(ThreadState.WaitSleepJoin));
                return isRewritten = true;
            });

            writer.Join();
            Assert.True(cameAfter);
        });

    [Theory]
    [InlineData(-1, 100)]
    [InlineData(1 << 30, 2 << 20)]
    public void Write_goes_on_beside_a_rewrite_if_it_is_short_or_has_room(long room, int length) =>
        WithDatabase(database =>
        {
            database.Space.Set(room);
            var writer = new Thread(() => database.Space.BeforeWrite(length));

            Assert.True(
                database.Space.RunUnlimited(() =>
                {
                    writer.Start();
                    return writer.Join(TimeSpan.FromMinutes(1));
                })
            );
        });

    [Fact]
    public void First_step_of_a_rewrite_counts_the_newest_files()
    {
        using (var store = RowStore.Open(_folder.Path))
        {
            var value = new byte[3 << 20];
            new Random(1).NextBytes(value);
            store.Do(new Operation.Put(Table, Bytes("k"), value, null));
        }

        WithDatabase(database => Assert.InRange(database.BytesOfFirstStep(Family.Rows), 3 << 20, 5 << 20));
    }

    private void WithDatabase(Action<Database> test)
    {
        var database = Database.Open(_folder.Path, new RowStoreOptions());
        try
        {
            test(database);
        }
        finally
        {
            database.Leave();
        }
    }
}
