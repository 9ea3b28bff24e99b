using System.IO.Hashing;
using System.Text;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Indexes;

namespace RaftCluster.Node.Api;

/// <summary>
/// Reads an index with the rows that keep it from being unique. A build stops at the first pair, and a failed index has
/// no entries, so this scans the table.
/// </summary>
internal sealed class DuplicateSearch(string table, string name) : GatedRead
{
    public const int MaxKeys = 1000;

    /// <summary>The hashes of so many rows take 4 MiB. A larger table is searched in parts, chosen by hash.</summary>
    private const int RowsPerPart = 1 << 20;

    public override async ValueTask RespondAsync(RequestContext request, IRowReader view)
    {
        Result result;
        using (view)
        {
            var revision = view.Position.Revision;
            var found = IndexLookup.Read(view, table, revision).Find(each => each.Index.Name == name);
            result = (found is null ? IndexChecks.Absent(table, name) : Rejections.OfWaitingRows(request.Node))
                is { } problem
                ? new Result.Rejected(problem)
                : new IndexFound(revision, found!, IsNew: false, await FindAsync(request, view, table, found!.Index));
        }

        await request.RespondAsync(result);
    }

    /// <summary>Groups the keys of rows with the same values. It stops at about <see cref="MaxKeys"/> keys.</summary>
    public static async Task<string[][]> FindAsync(
        RequestContext request,
        IRowReader view,
        string table,
        TableIndex index
    )
    {
        var pace = request.BeginRead();
        var parts = index is { IsUnique: true, State: not IndexState.Ready }
            ? (view.SizeOf(table).Rows / RowsPerPart) + 1
            : 0;
        List<List<string>> groups = [];
        var keys = 0;
        for (var part = 0; part < parts && keys < MaxKeys; part++)
        {
            List<uint> hashes = [];
            await ScanAsync(part, (hash, _, _) => hashes.Add(hash));
            hashes.Sort();
            var repeated = hashes
                .Where((hash, at) => at > 0 && hash == hashes[at - 1])
                .Distinct()
                .Take(MaxKeys)
                .ToHashSet();

            // Different values may have one hash, so a second scan compares the entries themselves.
            Dictionary<string, List<string>> suspects = [];
            await (repeated.Count == 0 ? Task.CompletedTask : ScanAsync(part, Compare));
            groups.AddRange(suspects.Values.Where(static group => group.Count > 1));

            void Compare(uint hash, byte[] entry, Row row)
            {
                if (keys < MaxKeys && repeated.Contains(hash))
                {
                    var (values, key) = (Encoding.Latin1.GetString(entry), Encoding.UTF8.GetString(row.Key.Span));
                    if (!suspects.TryAdd(values, [key]))
                    {
                        keys += suspects[values].Count == 1 ? 2 : 1;
                        suspects[values].Add(key);
                    }
                }
            }
        }

        await pace.EndAsync();
        return [.. groups.Select(static group => group.ToArray())];

        async Task ScanAsync(int part, Action<uint, byte[], Row> visit)
        {
            foreach (var row in view.Range(table, KeyRange.All, view.Position.Revision))
            {
                if (pace.ShouldYield)
                {
                    await pace.YieldAsync(row.Key.Length + row.Value.Length, request.Aborted);
                }

                var entry = index.EntryOf(row.Key.Span, row.Value.Span)!;
                var hash = XxHash3.HashToUInt64(entry);
                if ((long)(hash >> 32) % parts == part)
                {
                    visit(unchecked((uint)hash), entry, row);
                }
            }
        }
    }
}
