namespace RaftCluster.Cli;

/// <summary>
/// Sorts writes that wait for each other. No method recurses, because a chain may span a whole table.
/// </summary>
internal static class WriteOrder
{
    /// <summary>
    /// Returns groups of keys, each of which waits only for itself and for earlier groups. A group of several keys has
    /// a cycle. Within it, only the waits that close a cycle are for a later key.
    /// </summary>
    internal static IEnumerable<List<string>> Groups(IEnumerable<string> keys, ILookup<string, string> waitsFor)
    {
        var (done, awaited) = (new HashSet<string>(), new HashSet<string>());
        List<string> group = [];
        foreach (var key in PostOrder(keys, waitsFor))
        {
            group.Add(key);
            _ = done.Add(key);
            _ = awaited.Remove(key);
            awaited.UnionWith(waitsFor[key].Where(other => !done.Contains(other)));
            if (awaited.Count == 0)
            {
                yield return group;
                group = [];
            }
        }
    }

    /// <summary>Searches depth first, and returns each reachable key after those that it leads to.</summary>
    internal static IEnumerable<string> PostOrder(IEnumerable<string> roots, ILookup<string, string> edges)
    {
        var seen = new HashSet<string>();
        var stack = new Stack<(string Key, bool IsExpanded)>(roots.Select(static key => (key, false)));
        while (stack.TryPop(out var top))
        {
            if (top.IsExpanded)
            {
                yield return top.Key;
            }
            else if (seen.Add(top.Key))
            {
                stack.Push((top.Key, true));
                foreach (var next in edges[top.Key])
                {
                    stack.Push((next, false));
                }
            }
        }
    }
}
