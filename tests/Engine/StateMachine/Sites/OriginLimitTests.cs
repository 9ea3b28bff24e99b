using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Sites;
using RaftCluster.StateMachine.Storage;
using RaftCluster.StateMachine.Versions;
using static RaftCluster.Tests.StateMachine.Entries;

namespace RaftCluster.Tests.StateMachine.Sites;

/// <summary>Under merge rules that fold no origins, a row's version vector still has a maximum size.</summary>
public sealed class OriginLimitTests : IDisposable
{
    private const string Table = "t";
    private const uint LastSpare = OriginLimit.MaxOriginsWithoutFolds;

    private readonly TemporaryFolder _folder = new();
    private readonly RowStore _store;

    public OriginLimitTests() =>
        _store = RowStore.Open(
            _folder.Path,
            new RowStoreOptions { BlockCacheBytes = 8 << 20, WriteBufferBytes = 8 << 20 }
        );

    [Theory]
    [InlineData("newest")]
    [InlineData("record")]
    [InlineData("merge")]
    public void Full_row_takes_no_new_spare_origin_but_the_usual_one(string rule)
    {
        FillRow(rule);
        Assert.IsNotType<Outcome.Failed>(Write("full"));

        UseOrigin(spare: LastSpare + 1);
        AssertRejected(Write("full"));
        AssertRejected(_store.Do(new Operation.Delete(Table, Bytes("full"))));
        AssertRejected(Resolve("full"));
        Assert.IsNotType<Outcome.Failed>(Write("other"));
        Assert.Equal(OriginLimit.MaxOriginsWithoutFolds, VectorOf("full").Origins.Length);

        UseOrigin(spare: null);
        Assert.IsNotType<Outcome.Failed>(Write("full"));
        Assert.Equal(OriginLimit.MaxOriginsWithoutFolds + 1, VectorOf("full").Origins.Length);
    }

    [Fact]
    public void Rejected_write_succeeds_later_with_the_same_idempotency_key()
    {
        FillRow("newest");
        UseOrigin(spare: LastSpare + 1);
        var put = new Operation.Put(Table, Bytes("full"), Bytes("{}"), SystemTables.ContentType);
        var key = new IdempotencyOptions("key", RequestHash: 0, KeepForMs: 60_000, KeepAtMost: 100);
        var request = EntryCodec.EncodeInEnvelope(key, [], EntryCodec.EncodeTransaction(Transaction.Of(put)));

        AssertRejected(_store.DoEncoded(request));
        UseOrigin(spare: null);

        Assert.IsType<Outcome.Transacted>(_store.DoEncoded(request));
        Assert.Equal("{}", _store.Value("full", table: Table));
    }

    [Fact]
    public void Upload_fails_as_a_whole_so_that_the_device_repeats_it()
    {
        FillRow("newest");
        UseOrigin(spare: LastSpare + 1);
        var delete = new UploadRow(Table: 0, Bytes("full"), Bytes(_store.Value("full", table: Table)!), Value: default);
        var upload = new Operation.Upload(
            new UploadSender(Bytes("device"), Number: 1, Hash: 0),
            MaxRowLength: 100,
            [new UploadTable(Table, Columns: [])],
            [new UploadedWrite(Wins: true, [delete])],
            Rejected: []
        );

        AssertRejected(_store.Do(upload));
        UseOrigin(spare: null);

        Assert.IsType<Outcome.Transacted>(_store.Do(upload));
        Assert.Null(_store.Value("full", table: Table));
    }

    public void Dispose()
    {
        _store.Dispose();
        _folder.Dispose();
    }

    private static ulong OriginOf(uint number) => (SiteNames.HashOf("eu") << 32) | number;

    private static void AssertRejected(Outcome outcome) =>
        Assert.Equal(FailureKind.TooManyOrigins, Assert.IsType<Outcome.Failed>(outcome).Kind);

    /// <summary>Writes the row <c>full</c> once under each spare origin up to <see cref="LastSpare"/>.</summary>
    private void FillRow(string rule)
    {
        Put(SystemTables.Tables, Table, $$"""{"key":"given","sites":["eu","us"],"conflicts":"{{rule}}"}""");
        for (var spare = 1u; spare <= LastSpare; spare++)
        {
            UseOrigin(spare);
            Assert.IsNotType<Outcome.Failed>(Write("full"));
        }
    }

    private void UseOrigin(uint? spare)
    {
        var origin = spare is { } number ? $$""","origin":"{{OriginOf(number):x16}}" """ : "";
        Put(SystemTables.Sites, "$own", $$"""{"name":"eu","id":"{{OriginOf(0):x16}}"{{origin}}}""");
    }

    private Outcome Write(string key) => Put(Table, key, $$"""{"n":{{_store.Applied.Revision}}}""");

    /// <summary>Writes a row as a client does that names the versions which it has read.</summary>
    private Outcome Resolve(string key)
    {
        var version = new RowVersion(Stamp.At(1, SharedRecord.Unstamped), IsDelete: false, Bytes("{}"));
        var resolution = new SharedRecord(Bytes(key), RowVersions.Of(VectorOf(key), [version]));
        return _store.Do(new Operation.MergeRow(Table, resolution.ToArray()));
    }

    private Outcome Put(string table, string key, string json) =>
        _store.Do(new Operation.Put(table, Bytes(key), Bytes(json), SystemTables.ContentType));

    private VersionVector VectorOf(string key)
    {
        using var rows = _store.Read();
        return SharedRows.Read(rows, Table, Bytes(key), rows.Position.Revision, OriginOf(0)).Versions.Seen;
    }
}
