using System.Collections.Concurrent;
using System.Text.Json;
using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary>
/// Finds the live rows that hold the unique values which an undo wants to give back. It asks the indexes, so that the
/// node decides which values are equal, and rows outside the undo's prefix count too.
/// </summary>
internal sealed class UniqueValues(UndoSource live, CancellationToken cancellation)
{
    private readonly IndexInfo[] _indexes =
    [
        .. live.Indexes.Where(static index => index is { Unique: true, State: IndexState.Ready }),
    ];

    private readonly ConcurrentDictionary<(string Index, string Key), bool> _released = new();

    /// <summary>Whether a step that was passed to <see cref="FindHoldersAsync"/> gives that value up.</summary>
    internal bool IsReleased((string Index, string Key) holder) => _released.ContainsKey(holder);

    /// <summary>Returns the rows that are in a step's way, and records which values the step gives up.</summary>
    internal async Task<List<(string Index, string Key)>> FindHoldersAsync(UndoStep step, UniqueClaims? claims)
    {
        List<(string Index, string Key)> holders = [];
        if (_indexes.Length == 0)
        {
            return holders;
        }

        var (present, target) = (new RowColumns(step.Present?.Value), WithDefaults(step.Target));
        foreach (var index in _indexes.Where(index => !index.Columns.All(name => present.Agrees(target, name))))
        {
            if (step.Present is not null)
            {
                _released[(index.Name, step.Key)] = true;
            }

            if (index.Columns.Any(name => target[name].ValueKind is JsonValueKind.Null or JsonValueKind.Undefined))
            {
                continue;
            }

            claims?.Add(index, step.Key, target);
            if (await FindHolderAsync(index, target, prefix: null) is { } holder && holder != step.Key)
            {
                holders.Add((index.Name, holder));
            }
        }

        return holders;
    }

    /// <summary>Adds the constant defaults that a put would store in the columns which a row lacks.</summary>
    private RowColumns WithDefaults(ImportedRow? target)
    {
        var row = new RowColumns(target?.Value);
        foreach (var column in target is null ? [] : live.Definition!.Columns!.Value)
        {
            if (
                row[column.Name].ValueKind is JsonValueKind.Undefined
                && column.Default is { } value
                && value.ToString() is not ("now" or "uuid")
            )
            {
                row[column.Name] =
                    value.ValueKind is JsonValueKind.Object && value.TryGetProperty("constant", out var constant)
                        ? constant
                        : value;
            }
        }

        return row;
    }

    private async Task<string?> FindHolderAsync(IndexInfo index, RowColumns row, string? prefix)
    {
        var query = new RangeQuery
        {
            Index = index.Name,
            Where = [.. index.Columns.Select(name => new Filter(name, Comparison.Equal, row[name].GetRawText()))],
            Prefix = prefix,
            KeysOnly = true,
            Limit = 1,
        };
        try
        {
            var rows = live.Cluster.Table(live.Plan.Table!).ListAsync(query, cancellation: cancellation);
            return (await rows.ToListAsync(cancellation)).FirstOrDefault()?.Key;
        }
        catch (RaftClusterException denied) when (denied.Code is "forbidden" && prefix is null)
        {
            return await FindHolderAsync(index, row, live.Plan.Prefix);
        }
        catch (Exception unfit) when (unfit is ArgumentException or RaftClusterException { Problem.Status: 400 or 414 })
        {
            // The value has an earlier type of its column, or is too long for a URL. The write will decide.
            return null;
        }
    }
}
