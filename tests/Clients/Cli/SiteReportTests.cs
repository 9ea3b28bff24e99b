using RaftCluster.Cli;
using RaftCluster.Client;

namespace RaftCluster.Tests.Cli;

/// <summary><c>site list</c> and <c>doctor</c> on links that work, and on one that does not.</summary>
public sealed class SiteReportTests
{
    private static readonly SiteList _sites = new()
    {
        Name = "eu",
        Conflicts = 2,
        BacklogLimitMs = 60_000,
        Items =
        [
            new SiteInfo
            {
                Name = "asia",
                Urls = [new Uri("http://asia1:8001")],
                ClockOffsetMs = -3,
                Tables = ["orders"],
            },
            new SiteInfo
            {
                Name = "us",
                Urls = [new Uri("http://us1:8001")],
                Waits = "it refuses",
                LagMs = 40_000,
                Backlog = 7,
                BacklogMs = 40_000,
                ClockOffsetMs = 2_000,
            },
        ],
    };

    [Fact]
    public void List_shows_lag_backlog_clock_and_the_reason() =>
        Assert.Equal(
            [
                "this site: eu, open conflicts: 2, lost versions: 0",
                "site  state       lag  backlog  clock   tables  addresses",
                "asia  up to date  0s   0        0.00s   1       http://asia1:8001",
                "us    waits       40s  7 (40s)  +2.00s  0       http://us1:8001",
                "us waits: it refuses",
            ],
            SiteCommand.Lines(_sites)
        );

    [Fact]
    public void Comparison_that_does_not_begin_names_backlog_and_causes() =>
        Assert.StartsWith(
            "that site has not started its side of the comparison, and has yet to apply 7 of this site's "
                + "revisions. It may be low on disk space",
            SiteCompareCommand.WhyNotBegun(backlog: 7),
            StringComparison.Ordinal
        );

    [Fact]
    public void Nothing_is_green_while_rows_differ()
    {
        var sites = new SiteList
        {
            Items =
            [
                new SiteInfo
                {
                    Name = "us",
                    Comparison = new SiteComparison { Differing = 3 },
                },
            ],
        };
        Assert.Equal(ExitCodes.ReplicasDiffer, SiteCommand.ExitCodeOf(sites));
        Assert.StartsWith("us    differs", SiteCommand.Lines(sites).ElementAt(2), StringComparison.Ordinal);
        var finding = Assert.Single(SiteChecks.Of(sites));
        Assert.Equal((Severity.Warning, "3 rows differ between us and this site"), (finding.Severity, finding.What));
    }

    [Fact]
    public void Nothing_is_green_while_the_other_site_rejects_a_table()
    {
        var sites = new SiteList { Items = [new SiteInfo { Name = "us", Refused = ["orders"] }] };
        Assert.Equal(ExitCodes.ReplicasDiffer, SiteCommand.ExitCodeOf(sites));
        Assert.StartsWith("us does not share orders", SiteCommand.Lines(sites).Last(), StringComparison.Ordinal);
        var finding = Assert.Single(SiteChecks.Of(sites));
        Assert.Equal((Severity.Warning, "us does not share orders with this site"), (finding.Severity, finding.What));
    }

    [Fact]
    public void List_and_doctor_show_the_warnings_of_the_leader()
    {
        var sites = new SiteList { Items = [new SiteInfo { Name = "us" }], Warnings = ["the site us was rolled back"] };
        Assert.Equal("warning: the site us was rolled back", SiteCommand.Lines(sites).Last());
        var finding = Assert.Single(SiteChecks.Of(sites), static one => one.Severity == Severity.Warning);
        Assert.Equal("the site us was rolled back", finding.What);
    }

    [Theory]
    [InlineData(null, false)]
    [InlineData("it refuses", true)]
    public void Doctor_names_site_resume_while_homes_wait(string? waits, bool warns)
    {
        var sites = new SiteList { Items = [new SiteInfo { Name = "us", Waits = waits }], Held = ["seats"] };
        var finding = SiteChecks.Of(sites).Last();
        Assert.Equal(warns ? Severity.Warning : Severity.Note, finding.Severity);
        Assert.Contains("its own rows of seats", finding.What, StringComparison.Ordinal);
        Assert.EndsWith("run 'raftctl site resume'.", SiteCommand.Lines(sites).Last(), StringComparison.Ordinal);
    }

    [Fact]
    public void Doctor_warns_of_the_link_the_backlog_and_the_clock() =>
        Assert.Equal(
            [
                "the link to us is stalled: it refuses",
                "us has not confirmed this site's writes of the last 40s",
                "the clock of us is 2s ahead",
            ],
            SiteChecks
                .Of(_sites)
                .Where(finding => finding.Severity == Severity.Warning)
                .Select(finding => finding.What.Split(',')[0])
        );
}
