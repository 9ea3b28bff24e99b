using System.Text;
using CsCheck;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Leases;
using RaftCluster.StateMachine.Sites;
using RaftCluster.StateMachine.Storage;
using RaftCluster.Tests.StateMachine;

namespace RaftCluster.Tests.Merging;

/// <summary>Merged rows of shared tables show what the model says, at every site and after every step.</summary>
public sealed class SharedModelTests
{
    private const string Sum = """[{"name":"n","nullable":false,"type":"number","merge":"sum"}]""";

    [Fact, Long]
    public void Sites_show_what_the_model_says()
    {
        using var sites = new Sites();
        Gen.Int.Seeded()
            .Sample(seed => new MergeScript(sites.WithNewRow(), seed).Run(steps: 40), iter: 100, threads: 1);
    }

    [Theory]
    [InlineData(2, 2, 2, true)]
    [InlineData(2, 1, 2, false)]
    [InlineData(1, 1, -8, false)]
    public void Row_made_anew_counts_by_the_rules_that_entries_have_chosen(
        int rules,
        int otherFormat,
        int sum,
        bool isBranched
    )
    {
        using var sites = new Sites(rules, otherFormat);
        sites.Define(Sum);
        sites.Put(0, """{"n":10}""", 0, null);
        sites.Delete(0);
        sites.Tell(0, 1);
        sites.Put(0, """{"n":1}""", 0, null);
        sites.Put(1, """{"n":1}""", 0, null);
        sites.Tell(0, 1);

        Assert.Equal(
            ($$"""{"n":{{sum}}}""", isBranched),
            (sites.Get(1).Json, sites.RecordAt(1).Versions.Merged!.IsBranched)
        );
    }

    [Theory]
    [InlineData("\"number\",\"merge\":\"sum\"", "7", "7", "\"number\"", "500")]
    [InlineData("\"number\",\"merge\":\"sum\"", "7", "17", "\"string\"", "\"new\"")]
    [InlineData("\"object\",\"merge\":\"map\"", "{\"a\":1}", "{\"a\":2}", "\"number\",\"merge\":\"sum\"", "500")]
    [InlineData("\"object\",\"merge\":\"map\"", "{}", "{}", "\"array\",\"merge\":\"set\"", "[1]")]
    [InlineData("\"array\"", "[1]", "[1]", "\"array\",\"merge\":\"set\"", "[]")]
    public void Later_write_under_a_new_rule_beats_the_old_form(
        string before,
        string old,
        string concurrent,
        string after,
        string written
    )
    {
        const string Other = """{"name":"o","nullable":false,"type":"number"}""";
        using var sites = new Sites();
        sites.Define($$"""[{"name":"n","nullable":false,"type":{{before}}},{{Other}}]""");
        sites.Put(0, $$"""{"n":{{old}},"o":0}""", 0, null);
        sites.Tell(0, 1);
        sites.Put(1, $$"""{"n":{{concurrent}},"o":1}""", 0, null);
        sites.Define($$"""[{"name":"n","nullable":false,"type":{{after}}},{{Other}}]""");
        sites.Put(0, $$"""{"n":{{written}},"o":0}""", 0, null);

        sites.Tell(0, 1);
        sites.Tell(1, 0);

        var merged = $$"""{"n":{{written}},"o":1}""";
        Assert.Equal((merged, merged), (sites.Get(0).Json, sites.Get(1).Json));
    }

    [Fact]
    public void Number_that_returns_as_a_sum_counts_once()
    {
        using var sites = new Sites();
        sites.Define("""[{"name":"n","nullable":false,"type":"number"}]""");
        sites.Put(0, """{"n":7}""", 0, null);
        sites.Tell(0, 1);
        sites.Define("""[{"name":"n","nullable":false,"type":"number","merge":"sum","default":100,"earlier":100}]""");
        sites.Add(0, "n", "1");
        sites.Add(1, "n", "1");
        sites.Tell(0, 1);

        Assert.Equal("""{"n":9}""", sites.Get(1).Json);
    }

    [Fact]
    public void Row_without_columns_costs_what_it_holds()
    {
        using var sites = new Sites();
        sites.Define("null");
        for (var write = 0; write < 200; write++)
        {
            sites.Put(0, $$"""{"m{{write}}":1}""", 0, null);
        }

        Assert.InRange(sites.RecordAt(0).ToArray().Length, 1, 200);
    }

    /// <summary>The stores of three sites.</summary>
    private sealed class Sites : IMergedPlaces, IDisposable
    {
        private const string Name = "t";

        private readonly TemporaryFolder _folder = new();
        private readonly RowStore[] _stores;
        private TableDefinition _table = TableDefinition.Free;
        private byte[] _key = "row"u8.ToArray();
        private long _now = 1_000_000_000;

        public Sites(int rules = 2, int otherFormat = 2)
        {
            var small = new RowStoreOptions { BlockCacheBytes = 8 << 20, WriteBufferBytes = 8 << 20 };
            _stores =
            [
                .. Enumerable.Range(0, MergeScript.Places).Select(site => RowStore.Open(_folder.Sub($"{site}"), small)),
            ];
            for (var site = 0; site < _stores.Length; site++)
            {
                Write(
                    site,
                    SystemTables.Sites,
                    Bytes("$own"),
                    $$"""{"name":"s{{site}}","id":"{{site + 1:x16}}","rules":{{rules}}}"""
                );
                foreach (var other in Enumerable.Range(0, _stores.Length).Where(other => other != site))
                {
                    Write(site, SystemTables.Sites, Bytes($"s{other}"), $$"""{"format":{{otherFormat}}}""");
                }
            }
        }

        public bool HasContexts => false;

        public bool ExpiresWhole => true;

        public Sites WithNewRow()
        {
            _key = Bytes($"{_now}");
            return this;
        }

        public void Define(string columns)
        {
            var stated = columns == "null" ? "" : $",\"columns\":{columns}";
            var definition = $$"""{"key":"given","sites":["s0","s1","s2"],"conflicts":"merge"{{stated}}}""";
            _table = StoredDefinition.Read(Bytes($$"""{"key":"given"{{stated}}}"""));
            for (var site = 0; site < _stores.Length; site++)
            {
                Write(site, SystemTables.Tables, Bytes(Name), definition);
            }
        }

        public (string? Json, string? Context) Get(int place)
        {
            using var rows = _stores[place].Read();
            return (
                rows.Get(Name, _key, rows.Position.Revision) is { } row
                    ? Encoding.UTF8.GetString(new RowShape(_table).Apply(row.Value).Span)
                    : null,
                null
            );
        }

        public SharedRecord RecordAt(int place)
        {
            using var rows = _stores[place].Read();
            return SharedRows.Read(rows, Name, _key, rows.Position.Revision, baseOrigin: 99);
        }

        public void Put(int place, string json, long ttlMs, string? context) =>
            Do(place, new Operation.Put(Name, _key, Bytes(json), SystemTables.ContentType, new LeaseChoice(0, ttlMs)));

        public void Add(int place, string column, string amount) =>
            Do(place, new Operation.Add(Name, _key, column, Bytes(amount), MustExist: true, _table.EarlierOf(column)));

        public void Delete(int place) => Do(place, new Operation.Delete(Name, _key));

        public void Tell(int from, int to)
        {
            if (RecordAt(from) is { Versions.Newest: not null } record)
            {
                Do(to, new Operation.MergeRow(Name, record.ToArray()));
            }
        }

        /// <summary>Also ends the leases that have run out, as each site's leader does.</summary>
        public void Pass(long milliseconds)
        {
            _now += 1000 * milliseconds;
            for (var site = 0; site < _stores.Length; site++)
            {
                if (DueAt(site) is [_, ..] due)
                {
                    Do(site, new Operation.EndLeases([.. due], Term: 0));
                }
            }
        }

        public void Dispose()
        {
            Array.ForEach(_stores, store => store.Dispose());
            _folder.Dispose();
        }

        private static byte[] Bytes(string text) => Encoding.UTF8.GetBytes(text);

        private List<long> DueAt(int place)
        {
            using var rows = _stores[place].Read();
            return
            [
                .. rows.Range(SystemTables.Leases, KeyRange.All, rows.Position.Revision)
                    .Where(lease => ExpiryLeases.StoredExpiry(0, LeaseRecord.Read(lease.Value.Span)).Deadline <= _now)
                    .Select(lease => LeaseRecord.IdOf(lease.Key.Span)),
            ];
        }

        private void Write(int place, string table, byte[] key, string json) =>
            Do(place, new Operation.Put(table, key, Bytes(json), SystemTables.ContentType));

        private void Do(int place, Operation operation) =>
            Assert.IsType<Outcome.Transacted>(
                _stores[place]
                    .DoEncoded(
                        EntryCodec.EncodeTransaction(Transaction.Of(operation)),
                        later: ++_now - _stores[place].Applied.Time
                    )
            );
    }
}
