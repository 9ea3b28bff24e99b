using RaftCluster.Chaos.Checks;
using RaftCluster.Chaos.Checks.Registers;
using RaftCluster.Chaos.Sites;

namespace RaftCluster.Tests.Chaos.Sites;

/// <summary>Each check of sites finds the one value that was changed in a sound picture.</summary>
public sealed class SiteChecksTests
{
    private static readonly Shown[] _sound =
    [
        new("newest", "k", "row", 2),
        new("newest", "k", "lost", 3),
        new("left", "a", "row", 4, 10, 1),
        new("right", "a", "row", 4, 10, 1),
        new("left", "b", "row", 5, 11, 1),
        new("right", "b", "row", 5, 11, 1),
        new("sums", "count", "row", 2),
        new("home", "h", "row", 6),
        new("lives", "7-ended", "row", 0),
        new("lives", "7", "row", 1),
        new("lives", "8-ended", "row", 0),
    ];

    [Fact]
    public void Broken_promises_are_named()
    {
        Assert.Empty(Judge(_sound, _sound));
        Assert.Equal([Promise.NothingAcknowledgedIsLost], Judge(_sound.Where(value => value.State != "lost")));
        Assert.Equal([Promise.NothingComesBack], Judge(_sound.Append(new("newest", "k", "open", 1))));
        Assert.Equal([Promise.NothingComesFromNowhere], Judge(_sound.Append(new("newest", "k", "lost", 9))));
        Assert.Empty(Judge(_sound, _sound.Append(new("newest", "k", "lost", 1))));
        Assert.Equal([Promise.SitesAreEqual], Judge(_sound, _sound.Append(new("newest", "k", "lost", 0))));
        Assert.Equal(
            [Promise.TransactionsAreAtomic],
            Judge(_sound.Select(value => value.Table == "right" ? value with { Revision = 12 } : value))
        );
        Assert.Equal(
            [Promise.CausesComeFirst],
            Judge(_sound.Select(value => value.Key == "a" ? value with { Revision = 12 } : value))
        );
        Assert.Equal([Promise.ExactlyOnce], Judge(_sound.Select(value => value with { Version = 2 })));
        Assert.Equal(
            [Promise.MergesAreExact],
            Judge(_sound.Select(value => value.Table == "sums" ? value with { Id = 3 } : value))
        );
        Assert.Equal(
            [Promise.MergesAreExact],
            Judge(_sound.Select(value => value.Key == "7" ? value with { Id = -9 } : value))
        );
        Assert.Equal([Promise.MergesAreExact], Judge(_sound.Where(value => value.Key != "7")));
        Assert.Equal([Promise.NothingComesBack], Judge(_sound.Append(new("lives", "8", "row", 10))));
        Assert.Equal([Promise.Linearizable], Judge(_sound.Where(value => value.Table != "home")));
    }

    [Theory]
    [InlineData(0)]
    [InlineData(7)]
    [InlineData(null)]
    public void Lost_delete_may_not_differ_beside_a_delete_or_a_later_put(int? later)
    {
        var history = new SiteHistory();
        history.Add(new SiteWrite(0, "s3", "newest", "k", [1], Fate.Done, 10));
        if (later is { } id)
        {
            history.Add(new SiteWrite(id, "s2", "newest", "k", id == 0 ? [1] : [], Fate.Unknown, 20));
        }

        var broken = Judge(history, _sound, _sound.Append(new("newest", "k", "lost", 0)));

        Assert.Equal([Promise.SitesAreEqual], broken);
    }

    [Theory]
    [InlineData("record", true)]
    [InlineData("merge", true)]
    [InlineData("merge", false)]
    public void Row_may_not_return_even_if_its_delete_was_uncertain(string table, bool wasGone)
    {
        var history = new SiteHistory();
        history.Add(new SiteWrite(9, "s1", table, "once", [], Fate.Done, 10));
        history.Add(new SiteWrite(0, "s2", table, "once", [9], Fate.Unknown, 20));
        var row = new Shown(table, "once", "row", 9);
        SiteChecks.NoteGone(history, [new SitePicture("s", wasGone ? [] : [row])]);

        var broken = Judge(history, _sound.Append(row));

        Assert.Equal(wasGone ? [Promise.NothingComesBack] : [], broken);
    }

    private static List<Promise> Judge(params IEnumerable<Shown>[] sites) => Judge(new SiteHistory(), sites);

    private static List<Promise> Judge(SiteHistory history, params IEnumerable<Shown>[] sites)
    {
        history.Add(new SiteWrite(1, "s1", "newest", "k", [], Fate.Done, 0));
        history.Add(new SiteWrite(2, "s1", "newest", "k", [1], Fate.Done, 0));
        history.Add(new SiteWrite(3, "s2", "newest", "k", [], Fate.Done, 0));
        history.Add(new SiteWrite(4, "s1", "left", "a", [], Fate.Done, 0));
        history.Add(new SiteWrite(5, "s2", "left", "b", [4], Fate.Done, 0));
        history.Add(new SiteWrite(1, "s2", "lives", "7", [], Fate.Done, 0));
        history.Steps.Enqueue(("h", new RegisterStep(StepKind.Write, 0, 6, -20, -10)));
        return
        [
            .. SiteChecks
                .Of(history, [.. sites.Select(values => new SitePicture("s", [.. values]))])
                .Select(violation => violation.Promise)
                .Distinct(),
        ];
    }
}
