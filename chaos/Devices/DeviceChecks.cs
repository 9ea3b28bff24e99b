using RaftCluster.Chaos.Checks;

namespace RaftCluster.Chaos.Devices;

/// <summary>A row that devices write, as the cluster has it in the end.</summary>
internal sealed record DeviceRow(string Title, long Sum, IReadOnlySet<string> Marks);

/// <summary>Checks the final rows against the outcomes that the devices received for their uploads.</summary>
internal static class DeviceChecks
{
    public static IEnumerable<Violation> Of(IReadOnlyList<DeviceWrite> writes, Dictionary<string, DeviceRow> rows)
    {
        foreach (var write in writes)
        {
            var found = write.Keys.Count(key => rows[key].Marks.Contains(write.Mark));
            if (found != (write.Refusal is null ? write.Keys.Count : 0))
            {
                var told = write.Refusal is null
                    ? "both rows, for it was applied"
                    : $"no row, for it is {write.Refusal}";
                yield return new(
                    Promise.UploadsCountOnce,
                    $"write {write.Mark}",
                    $"its mark in {told}",
                    $"it in {found}"
                );
            }
        }

        foreach (var (key, row) in rows)
        {
            if (row.Sum != row.Marks.Count)
            {
                yield return new(Promise.UploadsCountOnce, $"row {key}", $"a sum of {row.Marks.Count}", $"{row.Sum}");
            }

            // Titles are unique, so those that were applied must form one chain from the first to the last.
            var replaced = writes
                .Where(write => write is { Refusal: null, SeenTitle: not null } && write.Keys[^1] == key)
                .ToLookup(static write => write.SeenTitle!);
            var (title, steps) = ("first", 0);
            for (; replaced[title].FirstOrDefault() is { } next; steps++)
            {
                title = next.Mark;
            }

            if (title != row.Title || steps != replaced.Sum(static same => same.Count()))
            {
                yield return new(
                    Promise.UploadsOverwriteNothingUnseen,
                    $"row {key}",
                    $"one chain of titles up to {title}",
                    row.Title
                );
            }
        }
    }
}
