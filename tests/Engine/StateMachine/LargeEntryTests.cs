using CsCheck;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Storage;
using static RaftCluster.Tests.StateMachine.Entries;

namespace RaftCluster.Tests.StateMachine;

/// <summary>
/// An entry beyond its budget of memory goes through files, and does exactly what it would do in memory.
/// </summary>
public sealed class LargeEntryTests : IDisposable
{
    private const int Rows = 12;

    private static readonly RowStoreOptions _ample = new() { BlockCacheBytes = 4 << 20, WriteBufferBytes = 1 << 20 };
    private static readonly RowStoreOptions _tight = _ample with { EntryBytes = 8 << 10 };
    private static readonly Gen<int> _seeds = Gen.Int[0, int.MaxValue];

    private readonly TemporaryFolder _folder = new();

    private string Journal => Path.Combine(_folder.Path, "entry.journal");

    public void Dispose() => _folder.Dispose();

    [Fact]
    public void Entries_through_files_equal_those_in_memory() =>
        _seeds
            .Seeded()
            .Sample(
                seed =>
                {
                    using var folder = new TemporaryFolder();
                    var (random, steps) = (new Random(seed), 0);
                    using var ample = RowStore.Open(folder.Sub("ample"), _ample);
                    using var tight = RowStore.Open(
                        folder.Sub("tight"),
                        _tight with
                        {
                            AfterJournalStep = _ => steps++,
                        }
                    );
                    var (expected, found) = (new List<Outcome>(), new List<Outcome>());
                    for (var index = 1; index <= 10; index++)
                    {
                        var entry = RandomEntry(random, index);
                        expected.AddRange(ample.Apply(index, 1, entry));
                        found.AddRange(tight.Apply(index, 1, entry));
                    }

                    // The answers of earlier entries must come from their files.
                    GC.Collect();
                    Assert.True(steps > 10);
                    Assert.Equal(expected.Select(Describe), found.Select(Describe));
                    Assert.Equal(Everything(ample), Everything(tight));
                },
                iter: 3
            );

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(7)]
    public void A_start_finishes_an_entry_that_a_crash_interrupted(int step)
    {
        using var other = new TemporaryFolder();
        using var steady = RowStore.Open(other.Path, _ample);
        Fill(steady);
        steady.Do(DeleteRange("", ""), Put("after"));

        CrashAt(step, isFlushed: true);

        using var store = RowStore.Open(_folder.Path, _tight);
        Assert.Equal(Everything(steady), Everything(store));
        Assert.Equal(store.Applied, store.Persisted);
        Assert.False(File.Exists(Journal));
    }

    [Fact]
    public void A_start_drops_a_journal_of_which_nothing_reached_the_disk()
    {
        CrashAt(2, isFlushed: false);

        using var store = RowStore.Open(_folder.Path, _tight);
        Assert.Equal(Rows, store.Keys(KeyRange.All).Length);
        Assert.False(File.Exists(Journal));
    }

    [Fact]
    public void A_look_at_a_crashed_folder_sees_the_whole_entry()
    {
        CrashAt(2, isFlushed: true);

        Assert.Equal(Rows + 2, RowStore.PositionOf(_folder.Path).Revision);
    }

    [Theory]
    [InlineData(true, "is missing")]
    [InlineData(false, "is corrupt")]
    public void A_partly_written_entry_without_its_journal_is_damage(bool isRemoved, string reason)
    {
        CrashAt(2, isFlushed: true);
        var bytes = File.ReadAllBytes(Journal);
        bytes[^1] ^= 1;
        File.WriteAllBytes(Journal, bytes);
        if (isRemoved)
        {
            File.Delete(Journal);
        }

        var refusal = Assert.Throws<StorageException>(() => RowStore.Open(_folder.Path, _tight));

        Assert.Equal(StorageFault.Corrupt, refusal.Fault);
        Assert.EndsWith(reason, refusal.Reason, StringComparison.Ordinal);
    }

    [Fact]
    public void The_journal_names_long_stored_rows_and_does_not_copy_them()
    {
        CrashAt(1, isFlushed: false);

        Assert.InRange(new FileInfo(Journal).Length, 1, Rows * 6_000 / 4);
    }

    private static void Fill(RowStore store)
    {
        for (var row = 0; row < Rows; row++)
        {
            store.Do(Put($"k{row}", new string((char)('a' + row), 6_000)));
        }
    }

    private static byte[] RandomEntry(Random random, int index) =>
        EntryOf(index, [.. Enumerable.Range(0, 12).Select(_ => RandomTransaction(random))]);

    private static byte[] RandomTransaction(Random random)
    {
        var (start, end) = (Key(), Key());
        var transaction = random.Next(10) switch
        {
            0 => EntryCodec.EncodeTransaction(new Clearing(Transaction.Of(), Table, new KeyRange(start, end), default)),
            1 => EntryCodec.EncodeTransaction(new Command.DeleteRange(Table, start, end)),
            2 or 3 => EntryCodec.EncodeTransaction(new Command.Put(Table, start, Value(), null, Precondition.None)),
            _ => EntryCodec.EncodeTransaction(Transaction.Of([.. Enumerable.Range(0, 4).Select(_ => Step())])),
        };
        var key = new IdempotencyOptions($"key {random.Next(6)}", (UInt128)1, KeepForMs: 1_000, KeepAtMost: 4);
        return random.Next(4) == 0 ? EntryCodec.EncodeInEnvelope(key, [], transaction) : transaction;

        byte[] Key() => Bytes($"k{random.Next(Rows)}");

        byte[] Value() => random.GetItems<byte>("abc"u8, random.Next(2) == 0 ? 200 : 6_000);

        Operation Step() =>
            random.Next(8) switch
            {
                0 => new Operation.Delete(Table, Key()),
                1 => new Operation.Get(Table, Key()),
                2 => new Operation.Range(Table, Key(), default, Limit: 3),
                3 => new Operation.Put(Table, Key(), Value(), null, new LeaseChoice(0, TtlMs: 5_000)),
                4 => new Operation.EndLeases(
                    [.. Enumerable.Range(0, 10).Select(_ => (long)random.Next(1, 100))],
                    Term: 0
                ),
                _ => new Operation.Append(Table, Key(), Value(), null, MaxLength: 1 << 20),
            };
    }

    /// <summary>The position, the rows, and every change with the versions before and after it.</summary>
    private static List<string> Everything(RowStore store)
    {
        using var rows = store.Read();
        List<string> lines =
        [
            $"{rows.Position} {rows.SizeOf(Table)}",
            .. rows.Range(Table, KeyRange.All, rows.Position.Revision).Select(Describe),
        ];
        using var walk = rows.Changes(new ChangePosition(1));
        while (walk.NextTransaction())
        {
            while (walk.NextChange())
            {
                lines.Add($"{walk.Revision} {walk.Kind} {Describe(walk.ReadBefore())} {Describe(walk.ReadAfter())}");
            }
        }

        return lines;
    }

    private void CrashAt(int step, bool isFlushed)
    {
        var left = int.MaxValue;
        using var store = RowStore.Open(_folder.Path, _tight with { AfterJournalStep = Interrupt });
        Fill(store);
        store.Flush();
        left = step;
        Assert.Throws<OperationCanceledException>(() => store.Do(DeleteRange("", ""), Put("after")));
        store.Abandon();

        void Interrupt(Database database)
        {
            if (--left > 0)
            {
                return;
            }

            if (isFlushed)
            {
                database.Flush();
            }

            throw new OperationCanceledException();
        }
    }
}
