using System.Text;
using RaftCluster.Node.Core.Consistency;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Indexes;

namespace RaftCluster.Node.Api;

/// <summary>Creates a secondary index of a table, or drops one if the operation names no columns.</summary>
internal sealed class IndexWrite(Operation.DefineIndex define) : Write
{
    private bool _recordsDrop;

    /// <summary>A drop must pass on a low disk, even if it stores a record.</summary>
    public override bool FreesHistory => _recordsDrop;

    public override Plan Prepare(RequestContext request)
    {
        using var rows = request.ReadRows();
        var definition = rows.Get(SystemTables.Tables, Encoding.UTF8.GetBytes(define.Table), rows.Position.Revision);
        if (definition is null && define.Table != TableNames.KeyValue)
        {
            return Plan.Reject(TableChecks.Absent(define.Table));
        }

        var key = ProtectedDrops.KeyOfIndex(define.Table, define.Name);
        _recordsDrop = IsProtectedDrop(rows);
        Operation[] record =
            _recordsDrop ? [ProtectedDrops.Record(key)]
            : !define.Columns.IsEmpty && ProtectedDrops.IsRecorded(rows, key) ? [ProtectedDrops.Forget(key)]
            : [];
        return
            !define.Columns.IsEmpty
            && IndexChecks.CheckNew(definition?.Value ?? "{}"u8.ToArray(), define, out _) is { } problem
            ? Plan.Reject(problem)
            : Plan.Propose(EntryCodec.EncodeTransaction(Transaction.Of([define, .. record])));
    }

    // An index whose build has failed was never in use, and dropping it is a way to try again.
    private bool IsProtectedDrop(IRowReader rows) =>
        define.Columns.IsEmpty
        && TableIndex
            .Of(rows, define.Table, rows.Position.Revision)
            .Any(index => index.Name == define.Name && index.State != IndexState.Failed);

    /// <summary>
    /// Builds the response. It shows the index's current state, because the build continues in the background.
    /// </summary>
    public override Result Conclude(RequestContext request, Outcome outcome)
    {
        using var rows = request.ReadRows();
        var index = IndexLookup
            .Read(rows, define.Table, rows.Position.Revision)
            .Find(each => each.Index.Name == define.Name);
        return ((Outcome.Transacted)outcome).Results[0] switch
        {
            OperationResult.Deleted { Existed: true } => new Result.Deleted(outcome.Revision),
            // Merged is the result of a definition. Changed is false if the index already existed.
            OperationResult.Merged defined when index is not null => new IndexFound(
                rows.Position.Revision,
                index,
                IsNew: defined.Changed
            ),
            _ => new Result.Rejected(
                IndexChecks.Absent(define.Table, define.Name) with
                {
                    Revision = outcome.Revision,
                }
            ),
        };
    }
}

/// <summary>Reads one index of a table, or all of them if the name is null.</summary>
internal sealed class IndexLookup(string table, string? name) : Lookup
{
    public override bool DependsOnExpiry => false;

    public static List<SizedIndex> Read(IRowReader rows, string table, long revision) =>
        [.. TableIndex.Of(rows, table, revision).Select(index => new SizedIndex(index, rows.SizeOf(index.Entries)))];

    public override Problem? Authorize(RequestContext request, Caller caller) =>
        caller.Require(Right.Read) ?? RequestAccess.CheckTable(caller, table);

    protected override Result Find(RequestContext request, IRowReader view, long revision)
    {
        var newest = view.Position.Revision;
        if (request.Node.Definitions.Find(view, table, revision) is null)
        {
            return new Result.Rejected(TableChecks.Absent(table) with { Revision = newest });
        }

        var indexes = Read(view, table, revision);
        if (name is null)
        {
            return new IndexesListed(newest, indexes);
        }

        return indexes.Find(each => each.Index.Name == name) is { } found
            ? new IndexFound(revision, found, IsNew: false)
            : new Result.Rejected(IndexChecks.Absent(table, name) with { Revision = revision });
    }
}

/// <summary>
/// Compares an index with all rows of its table, at one revision. Each row must have one entry in the index, whose
/// value is the row's key. It counts the rows that have theirs, and then all entries. Any surplus has no row.
/// </summary>
internal sealed class IndexVerification(string table, string name) : GatedRead
{
    public override async ValueTask RespondAsync(RequestContext request, IRowReader view)
    {
        var pace = request.BeginRead();
        Result result;
        using (view)
        {
            var revision = view.Position.Revision;
            var found = request.Node.Definitions.Find(view, table, revision);
            var problem = IndexChecks.FindReady(TableIndex.Of(view, table, revision), table, name, out var index);
            problem = found is null ? TableChecks.Absent(table) : problem ?? Rejections.OfWaitingRows(request.Node);
            result = problem is null
                ? await CompareAsync(request, pace, view, new RowForm(found!), index!)
                : new Result.Rejected(problem);
        }

        await pace.EndAsync();
        await request.RespondAsync(result);
    }

    private async Task<IndexVerified> CompareAsync(
        RequestContext request,
        Pace pace,
        IRowReader view,
        RowForm form,
        TableIndex index
    )
    {
        var revision = view.Position.Revision;
        var (rows, matched, entries) = (0L, 0L, 0L);
        foreach (var row in view.Range(table, KeyRange.All, revision))
        {
            if (pace.ShouldYield)
            {
                await pace.YieldAsync(row.Key.Length + row.Value.Length, request.Aborted);
            }

            // Compute the expected entry from the row as clients see it, and not from its stored form as the index
            // does. Otherwise a mistake in reading stored rows would be repeated here, and go unnoticed.
            var entry = index.EntryOf(row.Key.Span, form.ValueOf(row).Span);
            matched += view.Get(index.Entries, entry, revision)?.Value.Span.SequenceEqual(row.Key.Span) == true ? 1 : 0;
            rows++;
        }

        // StaleAt is not 0 while a large range delete has left entries that are still being removed. No read returns
        // those, so the entries are not counted then.
        foreach (var _ in index.StaleAt == 0 ? view.Range(index.Entries, KeyRange.All, revision) : [])
        {
            if (pace.ShouldYield)
            {
                await pace.YieldAsync(request.Aborted);
            }

            entries++;
        }

        return new IndexVerified(
            revision,
            rows,
            Missing: rows - matched,
            Extra: index.StaleAt == 0 ? entries - matched : 0
        );
    }
}

/// <summary>An index, and the number and bytes of its entries.</summary>
internal sealed record SizedIndex(TableIndex Index, TableSize Size);

internal sealed record IndexFound(long Revision, SizedIndex Item, bool IsNew, string[][]? DuplicateGroups = null)
    : Result;

internal sealed record IndexesListed(long Revision, IReadOnlyList<SizedIndex> Items) : Result;

/// <summary>The rows of a table, those that lack their entry, and the entries that lack their row.</summary>
internal sealed record IndexVerified(long Revision, long Rows, long Missing, long Extra) : Result;
