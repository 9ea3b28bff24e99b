using System.Text;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Indexes;

namespace RaftCluster.Node.Api;

/// <summary>
/// Compares a wanted table with one view of the rows, so that a contradiction shows before any change.
/// </summary>
internal sealed class EnsurePlan
{
    private readonly WantedTable _wanted;
    private readonly Table? _existing;

    /// <param name="mayChange">Whether the caller is an administrator, who may also see the keys of any rows.</param>
    public EnsurePlan(NodeServices node, IRowReader rows, WantedTable wanted, bool mayChange)
    {
        _wanted = wanted;
        Revision = rows.Position.Revision;
        _existing = node.Definitions.Find(rows, wanted.Name, Revision);
        Union = wanted.UnionWith(_existing, mayChange);
        Rejection = TablePut.TableConflict(Union.Conflict) ?? CompareIndexes(rows, mayChange);
        Rejection ??= _existing is null ? null : RejectDropped(rows);
    }

    public long Revision { get; }

    public DefinitionUnion Union { get; }

    public Problem? Rejection { get; }

    public List<MissingIndex> MissingIndexes { get; } = [];

    public List<string> Building { get; } = [];

    public List<SchemaChange> Changes => [.. Union.Changes, .. MissingIndexes.Select(static index => index.Change)];

    /// <summary>The places in which the table will not do what the caller's definition says.</summary>
    public IEnumerable<string> Warnings =>
        Union
            .Kept.Select(static setting => $"the table keeps its own {setting}, which ensure does not change")
            .Concat(
                from name in HiddenColumns.Missing(Union.Definition, _wanted.Requested.Definition)
                where Union.Definition.Find(name)!.MustBeGiven
                select $"the table also has the required column {name}, and rejects a put without it"
            );

    public static Problem Unbuildable(string index, string reason, IEnumerable<string> keys) =>
        Conflict(
            index,
            keys.ToList() is [var one, var other, ..]
                ? $"can't be built: {reason}, such as '{one}' and '{other}'. Fix the rows, and ensure the table again"
                : $"has failed: {reason}"
        );

    private static Problem Conflict(string index, string detail) =>
        new(ProblemCode.TableConflict, $"the index '{index}' {detail}", "indexes") { Index = index };

    private Problem? RejectDropped(IRowReader rows) =>
        MissingIndexes.Find(index =>
            ProtectedDrops.IsRecorded(rows, ProtectedDrops.KeyOfIndex(_wanted.Name, index.Define.Name))
        )
            is { } dropped
            ? Conflict(
                dropped.Define.Name,
                "was dropped, and ensure does not bring it back: remove it from the request, give it another name, "
                    + "or create it with 'raftctl index create'"
            )
            : null;

    private Problem? CompareIndexes(IRowReader rows, bool mayChange)
    {
        var indexes = TableIndex.Of(rows, _wanted.Name, Revision);
        var count = indexes.Length;
        byte[]? definition = null;
        foreach (var (at, define) in _wanted.Indexes.Index())
        {
            var found = indexes.FirstOrDefault(index => index.Name == define.Name);
            if (found is { State: not IndexState.Failed })
            {
                // A unique index also serves a caller that only reads by it.
                if (!found.IsDefinedAs(define.Columns, define.IsUnique || found.IsUnique))
                {
                    return Conflict(define.Name, "exists with another definition: give the new one another name");
                }

                Union.Kept.AddRange(found.IsUnique == define.IsUnique ? [] : [$"{define.Name}.unique"]);
                Building.AddRange(found.State == IndexState.Building ? [define.Name] : []);
                continue;
            }

            if (found is not null && (!mayChange || WouldFailAgain(rows, found, define)))
            {
                return Unbuildable(
                    found.Name,
                    found.Error,
                    mayChange ? found.Duplicates.Select(Encoding.UTF8.GetString) : []
                );
            }

            if (found is null && ++count > TableIndex.MaxPerTable)
            {
                return Conflict(
                    define.Name,
                    $"can't be added: a table may have at most {TableIndex.MaxPerTable} indexes"
                );
            }

            if (IndexChecks.CheckNew(definition ??= DefinitionToStore(), define, out var columns) is { } unfit)
            {
                var path = JsonPaths.Item("indexes", at);
                return unfit with { Detail = $"{path}: {unfit.Detail}", Field = path };
            }

            MissingIndexes.Add(
                new(define, new TableIndex(Id: 0, define.Name, columns, define.IsUnique), IsNew: found is null)
            );
        }

        return null;
    }

    /// <summary>
    /// Spares the cluster a build at each start of a service, while the rows that failed the last one stay.
    /// </summary>
    private bool WouldFailAgain(IRowReader rows, TableIndex failed, Operation.DefineIndex define) =>
        failed.IsDefinedAs(define.Columns, define.IsUnique)
        && failed.Duplicates is [var one, var other]
        && rows.Get(_wanted.Name, one, Revision) is { } row
        && IndexRules.FindColumns(DefinitionToStore(), define.Columns, out var columns) is null
        && (failed with { Columns = columns }) is var index
        && index.IsEntryOf(index.EntryOf(one, row.Value.Span), rows.Get(_wanted.Name, other, Revision));

    private byte[] DefinitionToStore()
    {
        // This adds the values that older rows show in new columns. The write reports any error.
        _ = DefinitionChange.Decide(_existing?.Definition ?? Union.Definition, Union.Definition, out var after);
        return DefinitionWriter.Stored(after);
    }

    /// <param name="IsNew">False if it replaces a failed index.</param>
    public sealed record MissingIndex(Operation.DefineIndex Define, TableIndex Index, bool IsNew)
    {
        public SchemaChange Change => new(IsNew ? "index-created" : "index-rebuilt", Define.Name);
    }
}
