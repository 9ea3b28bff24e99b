using Google.Protobuf;
using RaftCluster.Cli;
using RaftCluster.Cli.EtcdMessages;

namespace RaftCluster.Tests.Cli;

/// <summary>What an import from etcd writes, wherever an earlier one stopped.</summary>
public sealed class EtcdOrderTests
{
    [Fact]
    public void Rows_end_up_in_the_order_of_etcd_however_often_the_import_stops()
    {
        for (var seed = 0; seed < 300; seed++)
        {
            var random = new Random(seed);
            var (there, here) = (new Store(), new Store());
            for (var round = 0; round < 4; round++)
            {
                for (var write = random.Next(12); write > 0; write--)
                {
                    var key = ByteString.CopyFromUtf8($"{random.Next(8)}");
                    var version = random.Next(5) == 0 ? 1 : (there.Rows.GetValueOrDefault(key)?.Version ?? 0) + 1;
                    there.Write(new EtcdChange(0, key, ByteString.CopyFromUtf8($"{random.Next(2)}"), 0, version));
                }

                var changes = Missing(there, here);
                changes.Take(round < 3 ? random.Next(changes.Count + 1) : changes.Count).ToList().ForEach(here.Write);
            }

            Assert.Equal(there.Ranked(), here.Ranked());
            Assert.Empty(Missing(there, here));
        }
    }

    private static List<EtcdChange> Missing(Store there, Store here)
    {
        // All but the first values go to the file.
        using var values = new EtcdValues(maxInMemory: 6);
        var order = new EtcdOrder(values, long.MaxValue);
        foreach (var (key, row) in there.Rows)
        {
            var held = here.Rows.GetValueOrDefault(key);
            order.Add(key, row, held, held?.Value == row.Value && held.Version == row.Version);
        }

        return [.. order.Missing().Changes];
    }

    private sealed class Store
    {
        private long _revision;

        public Dictionary<ByteString, KeyValue> Rows { get; } = [];

        public void Write(EtcdChange change) =>
            Rows[change.Key] = new KeyValue
            {
                Key = change.Key,
                Value = change.Value,
                Version = change.Version,
                ModRevision = ++_revision,
                CreateRevision = change.Version == 1 ? _revision : Rows[change.Key].CreateRevision,
            };

        /// <summary>The rows, with the places of their revisions among all.</summary>
        public List<string> Ranked()
        {
            var all = Rows
                .Values.SelectMany(row => new[] { row.CreateRevision, row.ModRevision })
                .Distinct()
                .Order()
                .ToList();
            return
            [
                .. Rows
                    .Values.Select(row =>
                        $"{row.Key.ToStringUtf8()}={row.Value.ToStringUtf8()} {row.Version} "
                        + $"{all.IndexOf(row.CreateRevision)} {all.IndexOf(row.ModRevision)}"
                    )
                    .Order(StringComparer.Ordinal),
            ];
        }
    }
}
