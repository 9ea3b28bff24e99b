using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Sites;
using RaftCluster.StateMachine.Storage;
using RaftCluster.StateMachine.Versions;
using static RaftCluster.Tests.StateMachine.Entries;

namespace RaftCluster.Tests.StateMachine.Sites;

/// <summary>A change that another site has caused must not fire this site's subscriptions.</summary>
public sealed class WritingSitesTests
{
    private const string Table = "t";

    /// <summary>
    /// The other site drops its own version as a duplicate. If it has forgotten a tombstone, its vector also has this
    /// site's later writes to other rows.
    /// </summary>
    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    public void Dropped_version_is_no_change_of_this_site(int laterWrites)
    {
        using var folder = new TemporaryFolder();
        using var store = RowStore.Open(
            folder.Path,
            new RowStoreOptions { BlockCacheBytes = 8 << 20, WriteBufferBytes = 8 << 20 }
        );
        Put(store, SystemTables.Sites, "$own", $$"""{"name":"eu","id":"{{OriginOf("eu"):x16}}"}""");
        Put(store, SystemTables.Tables, Table, """{"key":"given","sites":["eu","us"],"conflicts":"record"}""");
        Put(store, Table, "k", "1");
        Assert.Equal("eu", SiteOfLastChange(store));
        var own = NewestVersion(store);

        var older = new RowVersion(Stamp.At(own.Stamp.Time - 1, OriginOf("us")), IsDelete: false, Bytes("2"));
        Merge(store, VersionVector.Empty, older);
        Assert.Equal("us", SiteOfLastChange(store));

        var lastOwn = Stamp.At(own.Stamp.Time + laterWrites, own.Stamp.Origin);
        Merge(store, VersionVector.Empty.With(older.Stamp).With(lastOwn), own);
        Assert.Equal("us", SiteOfLastChange(store));
    }

    private static ulong OriginOf(string site) => SiteNames.HashOf(site) << 32;

    private static void Put(RowStore store, string table, string key, string json) =>
        store.Do(new Operation.Put(table, Bytes(key), Bytes(json), SystemTables.ContentType));

    private static void Merge(RowStore store, VersionVector seen, RowVersion version)
    {
        var before = store.Applied.Revision;
        var record = new SharedRecord(Bytes("k"), RowVersions.Of(seen, [version]));
        store.Do(new Operation.MergeRow(Table, record.ToArray()));
        Assert.Equal(before + 1, store.Applied.Revision);
    }

    private static RowVersion NewestVersion(RowStore store)
    {
        using var rows = store.Read();
        return SharedRows.Read(rows, Table, Bytes("k"), rows.Position.Revision, OriginOf("eu")).Versions.Newest!;
    }

    private static string? SiteOfLastChange(RowStore store)
    {
        using var rows = store.Read();
        using var changes = rows.Changes(new ChangePosition(rows.Position.Revision));
        Assert.True(changes.NextTransaction());
        while (changes.NextChange())
        {
            if (changes.Table.SequenceEqual(Bytes(Table)))
            {
                return changes.ReadSite();
            }
        }

        return null;
    }
}
