using System.Collections.Immutable;

namespace RaftCluster.Extensions.Configuration;

/// <summary>
/// The configuration values that each row provides, by row key and then by path, such as <c>Mail:Host</c>. An array's
/// own path has the value null, so that it replaces another row's array instead of merging with it.
/// </summary>
internal sealed record ConfigurationRows(ImmutableSortedDictionary<string, Dictionary<string, string?>> Rows)
{
    private static readonly StringComparer _paths = StringComparer.OrdinalIgnoreCase;

    internal static ConfigurationRows None { get; } =
        new(ImmutableSortedDictionary.Create<string, Dictionary<string, string?>>(StringComparer.Ordinal));

    internal ConfigurationRows With(string key, Dictionary<string, string?> values) => new(Rows.SetItem(key, values));

    internal ConfigurationRows Without(string key) => new(Rows.Remove(key));

    /// <summary>
    /// Combines all rows into one set of settings. A row with a longer key overrides one with a shorter key:
    /// <c>app/Mail/Port</c> wins over the port in the JSON of <c>app/Mail</c>. Objects are merged, and an array or a
    /// single value replaces the whole section.
    /// </summary>
    /// <param name="mergesArrays">Whether an array or a single value leaves the section's other settings.</param>
    internal Dictionary<string, string?> Flatten(bool mergesArrays)
    {
        var all = new Dictionary<string, string?>(_paths);
        // The paths that have values below them, such as Mail for Mail:Host.
        var sections = new HashSet<string>(_paths);
        foreach (var (_, values) in Rows.OrderBy(row => row.Key.Length))
        {
            // This row has a single value or an array where earlier rows had a section, so their values there go.
            foreach (var section in values.Keys.Where(path => !mergesArrays && sections.Contains(path)))
            {
                RemoveBelow(all, section);
            }

            foreach (var (path, value) in values)
            {
                all[path] = value;
                sections.UnionWith(SectionsOf(path));
            }
        }

        // As in appsettings.json, an array has no entry besides those of its items.
        return new(all.Where(setting => setting.Value is not null || !sections.Contains(setting.Key)), _paths);
    }

    /// <summary>
    /// Reports settings that have different values in rows with equally long keys, where neither takes precedence.
    /// </summary>
    internal IEnumerable<string> Clashes()
    {
        foreach (var equallyLong in Rows.GroupBy(row => row.Key.Length))
        {
            var seen = new Dictionary<string, (string Row, string? Value)>(_paths);
            foreach (var (key, values) in equallyLong)
            {
                foreach (var (path, value) in values)
                {
                    if (seen.TryGetValue(path, out var other) && other.Value != value)
                    {
                        yield return $"The rows '{other.Row}' and '{key}' both set '{path}', and the "
                            + "second one takes effect. Delete one of them.";
                    }

                    seen[path] = (key, value);
                }
            }
        }
    }

    private static void RemoveBelow(Dictionary<string, string?> all, string section)
    {
        var below = $"{section}:";
        foreach (var path in all.Keys.Where(one => one.StartsWith(below, StringComparison.OrdinalIgnoreCase)).ToList())
        {
            _ = all.Remove(path);
        }
    }

    /// <summary>The sections that contain a path: <c>A</c> and <c>A:B</c> for <c>A:B:C</c>.</summary>
    private static IEnumerable<string> SectionsOf(string path) =>
        Enumerable.Range(0, path.Length).Where(at => path[at] == ':').Select(at => path[..at]);
}
