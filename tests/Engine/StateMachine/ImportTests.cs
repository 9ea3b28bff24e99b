using System.Text;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Storage;
using static RaftCluster.Tests.StateMachine.Entries;

namespace RaftCluster.Tests.StateMachine;

/// <summary>Revisions of another store that are repeated here.</summary>
public sealed class ImportTests : IDisposable
{
    private readonly TemporaryFolder _folder = new();
    private readonly RowStore _store;

    public ImportTests() => _store = RowStore.Open(_folder.Sub("rows"));

    public void Dispose()
    {
        _store.Dispose();
        _folder.Dispose();
    }

    [Fact]
    public void One_entry_makes_revisions_in_order_with_the_stated_versions()
    {
        var outcome = Apply(
            Change("b", 1),
            Change("a", 1),
            Change("c", 1, begins: false),
            Change("b", 1001),
            Change("c", 0)
        );

        Assert.Equal(5, Assert.IsType<Outcome.Transacted>(outcome).Results.Length);
        Assert.Equal(["a 2 2 1", "b 1 3 1001"], Rows(4));
        Assert.Equal(["a 2 2 1", "b 1 1 1", "c 2 2 1"], Rows(2));
    }

    [Fact]
    public void Version_1_makes_a_row_anew_and_history_has_every_version()
    {
        _ = Apply(Change("a", 1), Change("a", 2), Change("a", 9), Change("a", 10), Change("a", 3), Change("a", 1));

        Assert.Equal(
            ["a 1 1 1", "a 1 2 2", "a 1 3 9", "a 1 4 10", "a 1 5 3", "a 6 6 1"],
            Enumerable.Range(1, 6).SelectMany(revision => Rows(revision))
        );
    }

    [Fact]
    public void Import_ends_before_the_first_revision_that_fails()
    {
        var lost = Change("c", 1, begins: false) with { Lease = 77 };

        Assert.Single(
            Assert.IsType<Outcome.Transacted>(Apply(Change("a", 1), Change("b", 1), lost, Change("d", 1))).Results
        );
        Assert.Equal(FailureKind.LeaseAbsent, Assert.IsType<Outcome.Failed>(Apply(Change("b", 1), lost)).Kind);
        Assert.Equal(["a 1 1 1"], Rows(_store.Applied.Revision));
    }

    [Fact]
    public void A_note_takes_no_revision()
    {
        var before = _store.Applied;
        _ = Apply([.. Notes.ForgetRejection.Then]);
        using var rows = _store.Read();
        Assert.Equal((before.Revision, before.StateHash), (rows.Position.Revision, rows.Position.StateHash));
    }

    [Fact]
    public void An_import_has_the_bytes_of_its_golden_file()
    {
        var changes = Transaction.Of(Change("a", 7) with { Lease = 9 }, Change("b", 0, begins: false));
        Golden.Matches(
            "entry-5-import",
            EntryCodec.ComposeEntryForVersion(5, default, 1, [Later(5, EntryCodec.EncodeTransaction(changes))])
        );

        Assert.True(EntryCodec.ReadTransactions(Golden.Read("entry-5-import")).Next(out var read));
        Assert.Equal(
            [(9, 7, true), (0, 0, false)],
            read.Transaction!.Then.Cast<Operation.Import>()
                .Select(change => (change.Lease, change.Version, change.BeginsRevision))
        );
    }

    private static Operation.Import Change(string key, long version, bool begins = true) =>
        new("kv", Encoding.UTF8.GetBytes(key), "v"u8.ToArray(), Lease: 0, version, begins);

    private Outcome Apply(params Operation[] operations) =>
        _store.Apply(
            _store.Applied.Index + 1,
            1,
            EntryCodec.ComposeEntry(default(RequestId), 1, EntryCodec.EncodeTransaction(Transaction.Of(operations)))
        )[0];

    private List<string> Rows(long revision)
    {
        using var rows = _store.Read();
        return
        [
            .. rows.Range("kv", KeyRange.All, revision)
                .Select(row => $"{Encoding.UTF8.GetString(row.Key.Span)} {row.Created} {row.Revision} {row.Version}"),
        ];
    }
}
