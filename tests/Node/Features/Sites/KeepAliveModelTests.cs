using System.Text;
using CsCheck;
using RaftCluster.Node.Features.Sites;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Sites;
using static RaftCluster.Tests.Node.Features.Sites.ModelSite;
using static RaftCluster.Tests.StateMachine.Entries;

namespace RaftCluster.Tests.Node.Features.Sites;

/// <summary>
/// Three sites patch, renew and end two rows of one lease, and hear each other late. All sites must come to the same
/// deadlines. A row that nobody removes must last until a full term after its last keep-alive.
/// </summary>
public sealed class KeepAliveModelTests
{
    private const long TtlMs = 10_000;
    private const string WithB = """{"a":1,"b":2}""";
    private const string WithC = """{"a":1,"c":3}""";

    private long _now = 1_000_000_000;

    /// <summary>Each rule, with and without removals.</summary>
    public static MatrixTheoryData<string, bool> Cases { get; } = new(["newest", "record", "merge"], [false, true]);

    [Theory, Long]
    [MemberData(nameof(Cases))]
    public void Row_lasts_a_full_term_after_its_last_keep_alive(string rule, bool removes)
    {
        using ModelSite one = Site(0, rule),
            two = Site(1, rule);
        using var three = Site(2, rule);
        ModelSite[] sites = [one, two, three];
        Meet(sites);
        Gen.Int.Seeded().Sample(seed => Run(sites, new Random(seed), removes), iter: 150, threads: 1);
    }

    [Theory, Long]
    [InlineData("newest")]
    [InlineData("record")]
    [InlineData("merge")]
    public void Kept_alive_row_outlasts_compactions_and_sweeps(string rule)
    {
        using ModelSite one = Site(0, rule),
            two = Site(1, rule),
            three = Site(2, rule);
        ModelSite[] sites = [one, two, three];
        Meet(sites);
        Gen.Int.Seeded()
            .Sample(seed => Run(sites, new Random(seed), removes: false, compacts: true), iter: 150, threads: 1);
    }

    [Theory]
    [InlineData("newest", false)]
    [InlineData("newest", true)]
    [InlineData("record", false)]
    [InlineData("record", true)]
    [InlineData("merge", false)]
    [InlineData("merge", true)]
    public void Expired_patch_returns_without_its_history(string rule, bool isRelayed)
    {
        using ModelSite one = Site(0, rule),
            two = Site(1, rule),
            three = Site(2, rule);
        ModelSite[] sites = [one, two, three];
        one.Do(Put("k"));
        Meet(sites);
        two.Do(Patch("""{"b":2}"""));
        KeepAliveOnlyAt(one, sites);
        two.DropHistory();

        if (isRelayed)
        {
            three.Hear(two);
            Assert.Null(three.Leased("k"));
            one.Hear(three);
            Assert.Equal(WithB, one.Leased("k")?.Value);
        }

        Meet(sites);

        Assert.All(sites, static site => Assert.Equal(WithB, site.Leased("k")?.Value));
        Assert.All(sites, static site => Assert.Empty(site.Record("k")!.BeforeExpiry));
    }

    [Theory]
    [InlineData(true, 1)]
    [InlineData(false, 0)]
    public void Expired_value_is_sent_only_where_it_may_be_missing(bool isCopy, int sent)
    {
        using ModelSite one = Site(0, "newest"),
            two = Site(1, "newest");
        one.Do(Put("k"));
        one.Do(new Operation.EndLeases([one.Leased("k")!.Value.Lease], Term: 0));

        var page = one.Answer(two, isCopy ? null : one.Revision);

        var change = Assert.Single(SiteChange.ReadAll(page.Changes), static one => one.Kind == SiteChangeKind.Row);
        Assert.Equal(sent, SharedRecord.Read(change.Record).BeforeExpiry.Length);
    }

    /// <summary>Each rule, the site that keeps the row alive, and whether the others delete or expire it.</summary>
    public static MatrixTheoryData<string, int, bool> OldRows { get; } =
        new(["newest", "merge"], [0, 1], [false, true]);

    [Theory]
    [MemberData(nameof(OldRows))]
    public void Keep_alive_of_a_row_from_before_the_sharing_undoes_no_delete(string rule, int keeper, bool isDeleted)
    {
        // Pages take the deadline of such a row from its lease, unless it has passed by the real clock.
        _now = SitePageBuilder.Now(TimeProvider.System) + TimeSpan.MicrosecondsPerHour;
        using ModelSite one = new(0, rule, () => ++_now, beforeSharing: static site => site.Do(Put("k"))),
            two = Site(1, rule),
            three = Site(2, rule);
        ModelSite[] sites = [one, two, three];
        Meet(sites);
        if (isDeleted)
        {
            three.Set("k", null);
        }

        KeepAliveOnlyAt(sites[keeper], sites);
        Meet(sites);

        Assert.All(sites, site => Assert.Equal(isDeleted ? null : """{"a":1}""", site.Leased("k")?.Value));
    }

    [Fact]
    public void Set_to_the_current_value_wins_over_an_earlier_concurrent_write()
    {
        using ModelSite one = Site(0, "merge"),
            two = Site(1, "merge"),
            three = Site(2, "merge");
        ModelSite[] sites = [one, two, three];
        one.Do(Put("k"));
        Meet(sites);

        two.Do(new Operation.Patch("t", Bytes("k"), Bytes("""{"a":2,"b":2}"""), MustExist: true));
        _now += 100 * TtlMs;
        one.Do(
            new Operation.Patch("t", Bytes("k"), Bytes("""[{"path":["a"],"value":1}]"""), MustExist: true)
            {
                HasPaths = true,
            }
        );
        Meet(sites);

        Assert.All(sites, static site => Assert.Equal(WithB, site.Leased("k")?.Value));
    }

    [Theory]
    [InlineData("newest")]
    [InlineData("record")]
    [InlineData("merge")]
    public void Row_that_a_keep_alive_brings_back_has_the_cut_off_sites_patch(string rule)
    {
        using ModelSite one = Site(0, rule),
            two = Site(1, rule),
            three = Site(2, rule);
        ModelSite[] sites = [one, two, three];
        one.Do(Put("k"));
        Meet(sites);

        two.Do(new Operation.Patch("t", Bytes("k"), Bytes("""{"b":2}"""), MustExist: true));
        _now += 500 * TtlMs;
        one.Do(new Operation.RenewExpiry(one.Leased("k")!.Value.Lease));
        _now += 600 * TtlMs;
        EndDue([two, three], ["k"]);
        Assert.Null(two.Leased("k"));
        Meet(sites);

        Assert.All(sites, static site => Assert.Equal("""{"a":1,"b":2}""", site.Leased("k")?.Value));
    }

    [Theory]
    [InlineData("newest")]
    [InlineData("record")]
    [InlineData("merge")]
    public void Write_as_a_row_returns_keeps_the_cut_off_sites_patch(string rule)
    {
        using ModelSite one = Site(0, rule),
            two = Site(1, rule),
            three = Site(2, rule);
        ModelSite[] sites = [one, two, three];
        one.Do(Put("k"));
        Meet(sites);
        two.Do(Patch("""{"b":2}"""));
        _now += 500 * TtlMs;
        one.Do(new Operation.RenewExpiry(one.Leased("k")!.Value.Lease));
        _now += 600 * TtlMs;
        EndDue([two, three], ["k"]);

        two.Hear(one);
        if (two.Leased("k") is not null)
        {
            two.Do(Patch("""{"c":3}"""));
        }

        Meet(sites);

        Assert.All(sites, static site => Assert.Contains("\"b\":2", site.Leased("k")?.Value, StringComparison.Ordinal));
    }

    [Theory]
    [InlineData("newest", true)]
    [InlineData("merge", true)]
    [InlineData("merge", false)]
    public void Keep_alive_undoes_an_expiry_but_no_delete(string rule, bool isDeleted)
    {
        using ModelSite one = Site(0, rule),
            two = Site(1, rule),
            three = Site(2, rule);
        ModelSite[] sites = [one, two, three];
        one.Do(Put("k"));
        Meet(sites);
        if (isDeleted)
        {
            two.Set("k", null);
        }

        KeepAliveOnlyAt(one, sites);
        Meet(sites);

        Assert.All(sites, site => Assert.Equal(isDeleted ? null : """{"a":1}""", site.Leased("k")?.Value));
    }

    /// <summary>Each rule, whether the cut-off site's patch is the later one, and whether it hears first.</summary>
    public static MatrixTheoryData<string, bool, bool> Outages { get; } =
        new(["newest", "record"], [false, true], [false, true]);

    [Theory]
    [MemberData(nameof(Outages))]
    public void Expired_patch_conflicts_with_one_that_was_kept_alive(string rule, bool isLater, bool hearsFirst)
    {
        using ModelSite one = Site(0, rule),
            two = Site(1, rule),
            three = Site(2, rule);
        ModelSite[] sites = [one, two, three];
        one.Do(Put("k"));
        Meet(sites);
        foreach (var site in (ModelSite[])(isLater ? [one, one, two] : [two, one, one]))
        {
            site.Do(Patch(site == two ? """{"b":2}""" : """{"c":3}"""));
        }

        KeepAliveOnlyAt(one, sites);
        (hearsFirst ? two : one).Hear(hearsFirst ? one : two);
        Meet(sites);

        AssertAllHave(sites, rule, isLater ? [WithB, WithC] : [WithC, WithB]);
    }

    [Theory]
    [InlineData("newest")]
    [InlineData("record")]
    public void Patch_of_a_returned_row_does_not_replace_an_expired_one(string rule)
    {
        using ModelSite one = Site(0, rule),
            two = Site(1, rule),
            three = Site(2, rule);
        ModelSite[] sites = [one, two, three];
        one.Do(Put("k"));
        Meet(sites);
        two.Do(Patch("""{"b":2}"""));
        one.Do(Patch("""{"c":0}"""));
        KeepAliveOnlyAt(one, sites);

        two.Hear(one);
        two.Do(Patch("""{"c":3}"""));
        Meet(sites);

        AssertAllHave(sites, rule, [WithC, WithB]);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Keep_alive_brings_back_all_versions_that_others_have_ended(bool wasOpen)
    {
        using ModelSite one = Site(0, "record"),
            two = Site(1, "record"),
            three = Site(2, "record");
        ModelSite[] sites = [one, two, three];
        one.Do(Put("k"));
        Meet(sites);
        two.Do(Patch("""{"b":2}"""));
        three.Do(Patch("""{"c":3}"""));
        Meet(wasOpen ? sites : []);

        KeepAliveOnlyAt(one, sites);
        Meet([two, three]);
        Meet(sites);

        AssertAllHave(sites, "record", [WithC, WithB]);
    }

    /// <summary>All sites have these values, the newest first. With <c>newest</c> the others have lost.</summary>
    private static void AssertAllHave(ModelSite[] sites, string rule, string[] values) =>
        Assert.All(
            sites,
            site =>
            {
                var (open, lost) = (site.Row("k").Versions, site.Lost("k"));
                Assert.Equal(values, open.Concat(lost).Select(static one => Encoding.UTF8.GetString(one.Content.Span)));
                Assert.Equal(rule == "newest" ? 1 : values.Length, open.Length);
            }
        );

    private void KeepAliveOnlyAt(ModelSite site, ModelSite[] sites)
    {
        _now += 500 * TtlMs;
        site.Do(new Operation.RenewExpiry(site.Leased("k")!.Value.Lease));
        _now += 600 * TtlMs;
        EndDue(sites, ["k"]);
        Assert.Same(site, Assert.Single(sites, static one => one.Leased("k") is not null));
    }

    private static Operation.Patch Patch(string json) => new("t", Bytes("k"), Bytes(json), MustExist: true);

    private ModelSite Site(int number, string rule) => new(number, rule, () => ++_now);

    private static Operation.Put Put(string key) =>
        new("t", Bytes(key), Bytes("""{"a":1}"""), "application/json", new LeaseChoice(0, TtlMs));

    private void Run(ModelSite[] sites, Random random, bool removes, bool compacts = false)
    {
        string[] keys = [$"{_now}a", $"{_now}b"];
        sites[0].Do([.. keys.Select(Put)]);
        var renewed = _now;
        for (var step = 0; step < 30; step++)
        {
            var (site, other, key) = (sites[random.Next(3)], sites[random.Next(3)], keys[random.Next(2)]);
            if (compacts && random.Next(3) == 0)
            {
                other.DropHistory();
                site.Sweep();
            }

            switch (random.Next(removes ? 15 : 12), site.Leased(key))
            {
                case (< 2, not null):
                    site.Do(new Operation.Patch("t", Bytes(key), Bytes($$"""{"n":{{step}}}"""), MustExist: true));
                    break;
                case (< 4, { } row):
                    site.Do(new Operation.RenewExpiry(row.Lease));
                    renewed = _now;
                    break;
                case (4 or 5, _):
                    _now += random.Next(4_000_000);
                    EndDue(sites, keys);
                    break;
                case (>= 6 and < 12, var before) when site != other:
                    site.Hear(other);
                    Assert.True(removes || site.Leased(key) is not { } now || now.Lease == (before ?? now).Lease);
                    break;
                case (12, not null):
                    site.Set(key, null);
                    break;
                case (13, { } row):
                    site.Do(new Operation.EndLeases([row.Lease], Term: 0));
                    break;
                case (14, _):
                    site.Do(Put(key));
                    break;
            }
        }

        Meet(sites);
        foreach (var key in keys)
        {
            var rows = sites.Select(site => site.Leased(key)).Select(static row => (row?.Value, row?.Expiry));
            var (value, expiry) = Assert.Single(rows.Distinct());
            if (!removes && renewed + (1000 * TtlMs) is var deadline && deadline > _now)
            {
                Assert.Contains("\"a\":1", value, StringComparison.Ordinal);
                Assert.Equal((deadline, TtlMs), (expiry?.Deadline, expiry?.TtlMs));
            }
        }

        _now += 1000 * TtlMs;
        for (var round = 0; round < sites.Length; round++)
        {
            // An open version may take the row's place, and ends next.
            EndDue(sites, keys);
            Meet(sites);
        }

        Assert.All(sites, site => Assert.All(keys, key => Assert.Null(site.Leased(key))));
    }

    private void EndDue(ModelSite[] sites, string[] keys)
    {
        foreach (var (site, key) in sites.SelectMany(_ => keys, static (site, key) => (site, key)))
        {
            if (site.Leased(key) is { } row && row.Expiry.Deadline <= _now)
            {
                site.Do(new Operation.EndLeases([row.Lease], Term: 0));
            }
        }
    }
}
