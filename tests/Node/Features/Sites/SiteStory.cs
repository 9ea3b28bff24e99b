using RaftCluster.StateMachine.Versions;
using static RaftCluster.Tests.StateMachine.Entries;

namespace RaftCluster.Tests.Node.Features.Sites;

/// <summary>Three sites, all that their clients wrote, and what the sites owe them at rest.</summary>
internal sealed class SiteStory : IDisposable
{
    private readonly List<Write> _writes = [];
    private readonly List<(string Key, string Step)> _steps = [];
    private readonly Dictionary<(int Site, string Key), string> _shown = [];
    private long _time = 1_000_000;
    private bool _mayListMore;

    /// <summary>Each site's clock is behind that of the one before.</summary>
    public SiteStory(string rule, bool hasRealIds = false, int mergeRules = 4)
    {
        Sites =
        [
            .. Enumerable
                .Range(0, 3)
                .Select(at => new ModelSite(
                    at,
                    rule,
                    () => (_time += 10) - (at * 203),
                    hasRealIds,
                    mergeRules: mergeRules
                )),
        ];
        Rest();
        _mayListMore = rule == "merge";
    }

    public ModelSite[] Sites { get; }

    /// <summary>Whether <see cref="Faults"/> also tell each step that changed their rows.</summary>
    public bool Traces { get; init; }

    private IEnumerable<string> Keys => _writes.Select(static write => write.Key).Distinct();

    /// <summary>Writes a value that no other write has, or removes the row.</summary>
    public void Set(int site, string key, bool removes = false)
    {
        var before = Sites[site].Row(key);
        Sites[site].Set(key, removes ? null : $$"""{"v":{{_writes.Count}}}""");
        if (Sites[site].Row(key).Newest is { } written && written.Stamp != before.Newest?.Stamp)
        {
            // Without a record it replaces the forgotten tombstones. A merged row may show a value under a later stamp.
            var replaced = _writes
                .Where(one => one.Key == key)
                .Select(static one => one.Version)
                .Where(one =>
                    before.Newest is { } shown
                        ? !one.IsDelete && Text(one.Content) == Text(shown.Content)
                        : one.IsDelete && before.Seen.Has(one.Stamp)
                )
                .Concat(before.Versions);
            _writes.Add(new Write(key, written, [.. replaced.Select(static one => one.Stamp)]));
            Note(site, "writes");
        }
    }

    public void Hear(int site, int other)
    {
        var copies = Sites[site].Ask(Sites[other]);
        Sites[site].Hear(Sites[other]);
        _mayListMore |= copies;
        Note(site, $"{(copies ? "copies" : "follows")} s{other}");
    }

    /// <summary>Lets more time pass than the clocks are apart.</summary>
    public void Wait() => _time += 1000;

    public void Sweep(int site)
    {
        Sites[site].Sweep();
        Note(site, "sweeps");
    }

    /// <summary>Restores a site. The writes that no site has then may be gone.</summary>
    public void Restore(int site)
    {
        Sites[site].Restore();
        _writes.ForEach(one => one.MayBeGone |= !Sites.Any(other => other.Row(one.Key).Seen.Has(one.Version.Stamp)));
        Note(site, "is restored");
    }

    /// <summary>Has all sites hear each other until none has anything new.</summary>
    public void Rest()
    {
        for (var (round, quiet) = (0, 0); quiet < 2; round++)
        {
            Assert.True(round < 20, "the sites come to rest");
            var before = Sites.Sum(static site => site.Revision);
            for (var pair = 0; pair < 6; pair++)
            {
                Hear(pair % 3, (pair + 1 + (pair / 3)) % 3);
            }

            quiet = before == Sites.Sum(static site => site.Revision) ? quiet + 1 : 0;
        }
    }

    /// <summary>The promises that the sites break at rest.</summary>
    public IEnumerable<string> Faults() =>
        from key in Keys
        let fault = FaultOf(key, _writes.FindAll(write => write.Key == key))
        where fault is not null
        select $"{fault}, row {key}\n" + string.Join('\n', _steps.Where(one => one.Key == key).Select(one => one.Step));

    public void Dispose() => Array.ForEach(Sites, static site => site.Dispose());

    private static string Show(IEnumerable<RowVersion> versions) =>
        string.Join(
            ' ',
            versions.Select(static one =>
                $"{(one.IsDelete ? "delete" : Text(one.Content))}@{one.Stamp.Origin:x}:{one.Stamp.Time}"
            )
        );

    private string? FaultOf(string key, List<Write> writes)
    {
        var rows = Sites
            .Select(site => site.Row(key).Versions.ToList())
            .Select(static row => row is [{ IsDelete: true }] ? [] : row)
            .ToList();
        var lost = Sites.Select(site => site.Lost(key)).ToList();
        var replaced = writes.SelectMany(static write => write.Replaced).ToHashSet();
        var surely = writes.Where(static write => !write.MayBeGone).ToList();
        if (rows.Select(Show).Distinct().Count() > 1)
        {
            return "the rows differ";
        }

        if (rows[0].Exists(one => !one.IsDelete && surely.Exists(write => write.Replaced.Contains(one.Stamp))))
        {
            return "a replaced version is back";
        }

        if (
            surely
                .Select(static write => write.Version)
                .Any(one =>
                    !one.IsDelete
                    && !replaced.Contains(one.Stamp)
                    && lost.Exists(kept => !kept.Concat(rows[0]).Any(shown => Text(shown.Content) == Text(one.Content)))
                )
        )
        {
            return "a write is neither the row nor a conflict";
        }

        // With merge, or after a copy, a site may still list a replaced version, or a delete that another agrees with.
        var agree = writes.Count(static write => write.Version.IsDelete) > 1;
        var owed = lost.Select(kept =>
            kept.Where(one => !_mayListMore || !(replaced.Contains(one.Stamp) || (agree && one.IsDelete)))
        );
        return owed.Select(Show).Distinct().Count() > 1 ? "the lost versions differ" : null;
    }

    private void Note(int site, string step)
    {
        foreach (var key in Traces ? Keys : [])
        {
            var row = Sites[site].Row(key);
            var seen = row.Newest is null ? VersionVector.Empty : row.Seen;
            var shown = $"[{Show(row.Versions)}] ({seen}) lost [{Show(Sites[site].Lost(key))}]";
            if (shown != _shown.GetValueOrDefault((site, key), "[] () lost []"))
            {
                _steps.Add((key, $"s{site} {step}: {_shown[(site, key)] = shown}"));
            }
        }
    }

    private sealed record Write(string Key, RowVersion Version, List<Stamp> Replaced)
    {
        public bool MayBeGone { get; set; }
    }
}
