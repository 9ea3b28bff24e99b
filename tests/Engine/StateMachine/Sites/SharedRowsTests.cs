using System.Text;
using CsCheck;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Sites;
using RaftCluster.StateMachine.Storage;
using static RaftCluster.Tests.StateMachine.Entries;

namespace RaftCluster.Tests.StateMachine.Sites;

/// <summary>
/// Clusters that share a table end with the same rows, whatever was written where and in which order it came.
/// </summary>
public sealed class SharedRowsTests
{
    private const string Table = "t";
    private static readonly RowStoreOptions _small = new() { BlockCacheBytes = 8 << 20, WriteBufferBytes = 8 << 20 };

    /// <summary>At a site: a write of one of few keys, a delete, or all that another site has of a key comes.</summary>
    private static readonly Gen<(int Site, int Key, int What, int From)[]> _story = Gen.Select(
        Gen.Int[0, 2],
        Gen.Int[0, 2],
        Gen.Int[0, 5],
        Gen.Int[0, 2]
    ).Array[1, 30];

    [Theory, Long]
    [InlineData("newest")]
    [InlineData("record")]
    [InlineData("merge")]
    public void All_sites_end_with_the_same_rows(string rule) =>
        _story
            .Seeded()
            .Sample(
                story =>
                {
                    using var folder = new TemporaryFolder();
                    var sites = Enumerable
                        .Range(0, 3)
                        .Select(site => Open(Path.Combine(folder.Path, $"{site}"), site, rule))
                        .ToArray();
                    try
                    {
                        foreach (var (site, key, what, from) in story)
                        {
                            _ = what switch
                            {
                                < 2 => sites[site]
                                    .Do(
                                        new Operation.Put(
                                            Table,
                                            Bytes($"{key}"),
                                            Bytes($$"""{"n":{{what}}}"""),
                                            "application/json",
                                            default
                                        )
                                    ),
                                2 => sites[site].Do(new Operation.Delete(Table, Bytes($"{key}"))),
                                _ => Bring(sites, from, site, key),
                            };
                        }

                        // Twice: what the first round brought to one site, the second brings on.
                        for (var round = 0; round < 2; round++)
                        {
                            for (var pair = 0; pair < 9 * 3; pair++)
                            {
                                Bring(sites, pair % 3, pair / 3 % 3, pair / 9);
                            }
                        }

                        var revisions = sites.Select(site => site.Applied.Revision).ToArray();
                        Assert.All(sites, site => Assert.Equal(Show(sites[0]), Show(site)));
                        for (var pair = 0; pair < 9 * 3; pair++)
                        {
                            Bring(sites, pair % 3, pair / 3 % 3, pair / 9);
                        }

                        Assert.Equal(revisions, sites.Select(site => site.Applied.Revision));
                    }
                    finally
                    {
                        Array.ForEach(sites, site => site.Abandon());
                    }
                },
                iter: 150
            );

    [Fact]
    public void Losing_version_stays_readable_and_a_replaced_one_does_not_return()
    {
        using var folder = new TemporaryFolder();
        var sites = Enumerable
            .Range(0, 2)
            .Select(site => Open(Path.Combine(folder.Path, $"{site}"), site, "newest"))
            .ToArray();
        Put(sites[0], "first");
        Bring(sites, 0, 1, 1);
        Put(sites[1], "second");
        Bring(sites, 1, 0, 1);
        Assert.Empty(Conflicts(sites[0]));

        Put(sites[0], "here");
        Put(sites[1], "there");
        // A site follows another's writes one by one: it is told of each as it was before the conflict.
        var (here, there) = (Tell(sites, 0, 1), Tell(sites, 1, 1));
        sites[1].Do(new Operation.MergeRow(Table, here));
        sites[0].Do(new Operation.MergeRow(Table, there));
        Assert.Equal(Show(sites[0]), Show(sites[1]));
        Assert.Equal(Assert.Single(Conflicts(sites[0])), Assert.Single(Conflicts(sites[1])));
        Assert.Contains("\"state\":\"lost\"", Conflicts(sites[0])[0], StringComparison.Ordinal);
        Array.ForEach(sites, site => site.Dispose());
    }

    [Theory]
    [InlineData("newest")]
    [InlineData("record")]
    public void Two_writers_who_agree_are_in_no_conflict(string rule)
    {
        using var folder = new TemporaryFolder();
        var sites = Enumerable
            .Range(0, 2)
            .Select(site => Open(Path.Combine(folder.Path, $"{site}"), site, rule))
            .ToArray();
        Put(sites[0], "same");
        Put(sites[1], "same");
        Bring(sites, 0, 1, 1);
        Bring(sites, 1, 0, 1);
        Assert.Equal(Show(sites[0]), Show(sites[1]));
        Assert.All(sites, site => Assert.Empty(Conflicts(site)));
        Array.ForEach(sites, site => site.Dispose());
    }

    [Fact]
    public void Row_of_a_restored_site_stays_deleted_after_its_tombstone_is_gone()
    {
        using var folder = new TemporaryFolder();
        var sites = Enumerable
            .Range(0, 2)
            .Select(site => Open(Path.Combine(folder.Path, $"{site}"), site, "newest"))
            .ToArray();
        Put(sites[0], "old");
        Bring(sites, 0, 1, 1);
        sites[0].Do(new Operation.Delete(Table, Bytes("1")));
        var forget = new System.Buffers.ArrayBufferWriter<byte>();
        new SiteChange(SiteChangeKind.Forget, Table, Tell(sites, 0, 1)).WriteTo(forget);
        sites[0].Do(new Operation.MergeChanges(0, forget.WrittenMemory));
        Assert.Empty(SharedRecord.Read(Tell(sites, 0, 1)).Versions.Versions);

        Bring(sites, 1, 0, 1);
        Bring(sites, 0, 1, 1);
        Assert.All(sites, site => Assert.Null(site.Value("1", table: Table)));
        Assert.Contains("\"old\"", Assert.Single(Conflicts(sites[0])), StringComparison.Ordinal);
        Array.ForEach(sites, site => site.Dispose());
    }

    private static void Put(RowStore site, string value) =>
        site.Do(new Operation.Put(Table, Bytes("1"), Bytes($"\"{value}\""), "application/json", default));

    private static RowStore Open(string folder, int site, string rule)
    {
        var store = RowStore.Open(folder, _small);
        store.Do(
            new Operation.Put(
                SystemTables.Sites,
                Bytes("$own"),
                Bytes($$"""{"name":"s{{site}}","id":"{{site + 1:x16}}"}"""),
                "application/json",
                default
            )
        );
        store.Do(
            new Operation.Put(
                SystemTables.Tables,
                Bytes(Table),
                Bytes($$"""{"key":"given","sites":["s0","s1","s2"],"conflicts":"{{rule}}"}"""),
                "application/json",
                default
            )
        );
        return store;
    }

    private static Outcome Bring(RowStore[] sites, int from, int to, int key) =>
        sites[to].Do(new Operation.MergeRow(Table, Tell(sites, from, key)));

    private static byte[] Tell(RowStore[] sites, int from, int key)
    {
        using var rows = sites[from].Read();
        return SharedRows.Read(rows, Table, Bytes($"{key}"), rows.Position.Revision, (ulong)from + 1).ToArray();
    }

    private static string Show(RowStore site)
    {
        using var rows = site.Read();
        return string.Join(
                '\n',
                rows.Range(Table, KeyRange.All, rows.Position.Revision)
                    .Select(row => $"{Text(row.Key)}={Text(row.Value)}")
            )
            + string.Join(
                '\n',
                rows.Range(SystemTables.Versions, KeyRange.All, rows.Position.Revision)
                    .Select(row =>
                        string.Join(
                            ',',
                            SharedRecord
                                .Read(row.Value)
                                .Versions.Versions.Select(version => $"{version.Stamp} {version.IsDelete}")
                        )
                    )
            );
    }

    private static List<string> Conflicts(RowStore site)
    {
        using var rows = site.Read();
        return
        [
            .. rows.Range(SystemTables.Conflicts, KeyRange.All, rows.Position.Revision)
                .Select(row => Encoding.UTF8.GetString(row.Value.Span)),
        ];
    }
}
