using RaftCluster.Chaos.Checks;
using RaftCluster.Chaos.Checks.Registers;

namespace RaftCluster.Chaos.Sites;

/// <summary>Checks the state of the idle sites against what their clients wrote and read.</summary>
internal static class SiteChecks
{
    public static IEnumerable<Violation> Of(SiteHistory history, IReadOnlyList<SitePicture> pictures)
    {
        var writes = history
            .Writes.Where(static write => write.Fate != Fate.Refused)
            .ToLookup(static write => write.Table);
        List<SiteWrite> contested = [.. SiteLoad.Traced.SelectMany(table => writes[table])];
        // A site that catches up by comparing may list a version as lost that a writer elsewhere has read and replaced.
        var replaced = contested
            .SelectMany(static write => write.Read.Select(id => (write.Table, write.Key, id)))
            .ToHashSet();
        var agreed = pictures
            .Select(picture =>
                picture with
                {
                    Values =
                    [
                        .. picture.Values.Where(one =>
                            one.State != "lost" || !replaced.Contains((one.Table, one.Key, one.Id))
                        ),
                    ],
                }
            )
            .ToList();
        return
        [
            .. agreed
                .Skip(1)
                .SelectMany(picture => Differences(agreed[0], picture).Concat(Differences(picture, agreed[0]))),
            .. pictures.SelectMany(picture =>
                OfVersions(contested, picture).Concat(OfTransactions([.. writes[SiteLoad.Left]], picture))
            ),
            .. pictures.SelectMany(picture =>
                OfLives(writes[SiteLoad.Lives].ToLookup(static write => write.Key), picture)
            ),
            .. pictures.SelectMany(picture => OfGone(history, picture)),
            .. OfHomes(history, pictures[0]),
        ];
    }

    /// <summary>
    /// Records the writes that no idle site has, whatever outcome their deletes were reported to have.
    /// </summary>
    public static void NoteGone(SiteHistory history, IReadOnlyList<SitePicture> pictures) =>
        history.Gone.UnionWith(
            history
                .Writes.Where(static write => write.Id != 0 && SiteLoad.Traced.Contains(write.Table))
                .Select(static write => write.Id)
                .Except(pictures.SelectMany(Standing).Select(static value => value.Id))
        );

    private static IEnumerable<Shown> Standing(SitePicture picture) =>
        picture.Values.Where(static value => value.State != "lost" && SiteLoad.Traced.Contains(value.Table));

    private static IEnumerable<Violation> OfGone(SiteHistory history, SitePicture picture) =>
        Standing(picture)
            .Where(value => history.Gone.Contains(value.Id))
            .Select(value => new Violation(
                Promise.NothingComesBack,
                $"{value.Table}/{value.Key} at {picture.Site}",
                $"no {value.Id}, which was gone at all sites after an earlier act",
                "it"
            ));

    private static IEnumerable<Violation> Differences(SitePicture one, SitePicture other) =>
        one
            .Values.Select(static value => value.ToString())
            .Except(other.Values.Select(static value => value.ToString()))
            .Select(value => new Violation(
                Promise.SitesAreEqual,
                other.Site,
                $"{value}, as at {one.Site}",
                "nothing like it"
            ));

    /// <summary>
    /// Checks that each write is present, is among the conflicts, or was replaced by a writer that had read it. A
    /// replaced write must not reappear.
    /// </summary>
    private static IEnumerable<Violation> OfVersions(List<SiteWrite> writes, SitePicture picture)
    {
        var shown = picture
            .Values.Where(static value => value.Id != 0 && SiteLoad.Traced.Contains(value.Table))
            .ToLookup(static value => value.Id);
        var replacers = writes
            .SelectMany(static write => write.Read, static (write, id) => (write, id))
            .ToLookup(static one => one.id, static one => one.write);
        foreach (var write in writes.Where(static write => write.Id != 0))
        {
            var subject = $"{write.Table}/{write.Key} at {picture.Site}";
            if (write.Fate == Fate.Done && !shown.Contains(write.Id) && !replacers.Contains(write.Id))
            {
                yield return new Violation(
                    Promise.NothingAcknowledgedIsLost,
                    subject,
                    $"{write.Id} of {write.Site}, which no writer had read",
                    "it neither as the row nor as a conflict"
                );
            }

            if (
                shown[write.Id].Any(static value => value.State != "lost")
                && replacers[write.Id].FirstOrDefault(static later => later.Fate == Fate.Done) is { } replacer
            )
            {
                yield return new Violation(
                    Promise.NothingComesBack,
                    subject,
                    $"no {write.Id}, which {replacer.Site} {(replacer.Id == 0 ? "removed" : "replaced")}",
                    "it"
                );
            }
        }

        foreach (var id in shown.Select(static same => same.Key).Except(writes.Select(static write => write.Id)))
        {
            yield return new Violation(
                Promise.NothingComesFromNowhere,
                picture.Site,
                "values of writes that were not refused",
                $"{shown[id].First()}"
            );
        }
    }

    /// <summary>
    /// No row of a transaction is written again, so its revision says when readers of that site first saw it.
    /// </summary>
    private static IEnumerable<Violation> OfTransactions(List<SiteWrite> writes, SitePicture picture)
    {
        var rows = picture.Values.Where(static value => value.State == "row").ToLookup(static value => value.Table);
        var (left, right) = (
            rows[SiteLoad.Left].ToDictionary(static row => row.Id),
            rows[SiteLoad.Right].ToDictionary(static row => row.Id)
        );
        var marks = picture
            .Values.Where(static value => value.State == "mark")
            .Select(static value => value.Key)
            .ToHashSet();
        foreach (var write in writes)
        {
            var (subject, row, other) = (
                $"transaction {write.Key} at {picture.Site}",
                left.GetValueOrDefault(write.Id),
                right.GetValueOrDefault(write.Id)
            );
            var missing = write.Read.FirstOrDefault(cause =>
                row?.Revision < (left.GetValueOrDefault(cause)?.Revision ?? long.MaxValue)
            );
            var broken =
                row?.Revision != other?.Revision
                    ? new Violation(
                        Promise.TransactionsAreAtomic,
                        subject,
                        "both rows in one revision",
                        $"{row?.Revision} and {other?.Revision}"
                    )
                : row is null
                    ? write.Fate == Fate.Done
                            ? new Violation(Promise.NothingAcknowledgedIsLost, subject, "its rows", "none")
                        : null
                : row.Version != 1
                    ? new Violation(
                        Promise.ExactlyOnce,
                        subject,
                        "rows that were written once",
                        $"version {row.Version}"
                    )
                : missing != 0
                    ? new Violation(
                        Promise.CausesComeFirst,
                        subject,
                        $"its cause {missing} by revision {row.Revision}",
                        "it later, or never"
                    )
                : write.Id % SiteLoad.MarkEach == 0 && !marks.Contains($"{write.Id}")
                    ? new Violation(Promise.MergesAreExact, subject, "its member in the map", "none")
                : null;
            if (broken is not null)
            {
                yield return broken;
            }
        }

        if (rows[SiteLoad.Sums].Sum(static row => row.Id) is var sum && sum != left.Count)
        {
            yield return new Violation(
                Promise.MergesAreExact,
                $"the sum at {picture.Site}",
                $"{left.Count}, one for each transaction",
                $"{sum}"
            );
        }
    }

    /// <summary>
    /// Checks that a deleted or expired merged row has 1 for each site that recreated it, and nothing of its earlier
    /// contents.
    /// </summary>
    private static IEnumerable<Violation> OfLives(ILookup<string, SiteWrite> anew, SitePicture picture)
    {
        var rows = picture
            .Values.Where(static value => value is { Table: SiteLoad.Lives, State: "row" })
            .ToDictionary(static row => row.Key);
        foreach (
            var key in rows
                .Keys.Where(static key => key.EndsWith(SiteLoad.Ended, StringComparison.Ordinal))
                .Select(static key => key[..^SiteLoad.Ended.Length])
        )
        {
            var (least, most, row) = (
                anew[key].Count(static write => write.Fate == Fate.Done),
                anew[key].Count(),
                rows.GetValueOrDefault(key)
            );
            if (row is null ? least > 0 : row.Id < Math.Max(1, least) || row.Id > most)
            {
                yield return new Violation(
                    most == 0 ? Promise.NothingComesBack : Promise.MergesAreExact,
                    $"{SiteLoad.Lives}/{key} at {picture.Site}",
                    most == 0
                        ? "no row after its end"
                        : $"a sum from {least} to {most}, one for each site that made it anew",
                    row is null ? "no row" : $"{row.Id}"
                );
            }
        }
    }

    private static IEnumerable<Violation> OfHomes(SiteHistory history, SitePicture picture)
    {
        var shown = picture
            .Values.Where(static value => value.Table == SiteLoad.Home)
            .ToLookup(static value => value.Key);
        foreach (var steps in history.Steps.GroupBy(static step => step.Key, static step => step.Step))
        {
            var last = new RegisterStep(
                StepKind.Read,
                shown[steps.Key].FirstOrDefault()?.Id ?? 0,
                0,
                history.Now,
                history.Now + 1
            );
            var verdict = Linearizer.Judge([.. steps.OrderBy(static step => step.Begin), last]);
            if (verdict is Linearity.Undecided undecided)
            {
                throw new HarnessException($"{SiteLoad.Home}/{steps.Key}: {undecided.Why}");
            }

            if (verdict is Linearity.Broken || shown[steps.Key].Count() > 1)
            {
                yield return new Violation(
                    Promise.Linearizable,
                    $"{SiteLoad.Home}/{steps.Key}",
                    "one order of all its steps, and no conflict",
                    string.Join(", ", shown[steps.Key])
                );
            }
        }
    }
}
