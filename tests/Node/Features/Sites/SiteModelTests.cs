using CsCheck;
using RaftCluster.StateMachine.Sites;
using static RaftCluster.Tests.StateMachine.Entries;

namespace RaftCluster.Tests.Node.Features.Sites;

/// <summary>Sites agree on rows and lost versions, also when they forget tombstones, copy or are restored.</summary>
public sealed class SiteModelTests
{
    [Theory, Long]
    [InlineData("newest", false)]
    [InlineData("newest", true)]
    [InlineData("record", true)]
    [InlineData("merge", true)]
    [InlineData("merge", false)]
    public void Sites_keep_each_write_and_agree_in_any_story(string rule, bool restores) =>
        Gen
            .Int.Seeded()
            .Sample(
                seed =>
                {
                    if (Play(rule, restores, seed, traces: false) is not null)
                    {
                        Assert.Fail(Play(rule, restores, seed, traces: true)!);
                    }
                },
                iter: 25
            );

    [Fact]
    public void Change_that_only_replaces_a_version_names_the_replacing_site()
    {
        using var story = new SiteStory("record");
        var sites = story.Sites;
        sites[0].Set("k", """{"v":1}""");
        sites[1].Hear(sites[0]);
        sites[1].Set("k", """{"v":2}""");
        story.Wait();
        sites[2].Set("k", """{"v":2}""");
        sites[0].Hear(sites[2]);

        // The write of s1 equals the newer one of s2, so it replaces the version of s0 and adds none.
        sites[0].Hear(sites[1]);

        Assert.Single(sites[0].Row("k").Versions);
        Assert.StartsWith($"{sites[1].Id >> 32:x8}", sites[0].LastWriter("k"), StringComparison.Ordinal);
    }

    [Fact]
    public void Change_that_only_drops_a_duplicate_names_another_site()
    {
        using var story = new SiteStory("record", hasRealIds: true);
        var sites = story.Sites;
        sites[1].Set("k", """{"v":1}""");
        story.Wait();
        sites[0].Set("k", """{"v":1}""");
        sites[2].Hear(sites[0]);
        sites[2].Hear(sites[1]);
        story.Wait();
        sites[0].Set("k", """{"v":2}""");
        sites[0].Hear(sites[1]);
        Assert.Equal(2, sites[0].Row("k").Versions.Length);

        // s2 has dropped the write of s1, which equalled the first one of s0.
        sites[0].Hear(sites[2]);

        Assert.Single(sites[0].Row("k").Versions);
        Assert.Equal("s1", sites[0].LastWriter("k"));
    }

    [Fact]
    public void Write_of_a_restored_site_covers_the_forgotten_versions_of_its_row()
    {
        // Stored entries may still be applied by these rules. The later ones fold the origin out of the row.
        using var story = new SiteStory("record", mergeRules: 3);
        story.Sites[1].Save();
        story.Set(0, "k");
        var old = story.Sites[0].Row("k").Newest!.Stamp;
        story.Rest();
        DeleteAndForget(story, 0, 1, 2);
        story.Sites[1].Restore();
        story.Sites[1].Set("k", """{"v":"new"}""");

        story.Sites[0].Hear(story.Sites[1]);

        var row = story.Sites[0].Row("k");
        Assert.False(Assert.Single(row.Versions).IsDelete);
        Assert.True(row.Seen.Has(old));
    }

    [Fact]
    public void Lost_version_stays_when_a_backup_brings_it_back_as_the_row()
    {
        using var story = new SiteStory("newest");
        story.Set(1, "k");
        story.Sites[1].Save();
        story.Set(0, "k");
        story.Rest();
        DeleteAndForget(story, 0, 1, 2);

        story.Restore(1);
        story.Hear(0, 1);
        story.Rest();

        Assert.All(story.Sites, site => Assert.Equal(["""{"v":0}"""], LostAt(site)));
        Assert.Empty(story.Faults());
    }

    [Fact]
    public void Deleted_row_stays_away_while_a_restored_site_replays_its_writes()
    {
        using var story = new SiteStory("newest");
        story.Sites[1].Save();
        story.Set(0, "k");
        story.Set(0, "k");
        DeleteAndForget(story, 0, 1, 2);

        story.Restore(1);
        story.Hear(2, 1);
        story.Hear(1, 0);
        story.Hear(2, 1);

        Assert.True(story.Sites[2].Row("k").Newest!.IsDelete);
        story.Rest();
        Assert.Empty(story.Faults());
    }

    [Fact]
    public void Delete_that_loses_is_listed_also_where_it_was_forgotten()
    {
        using var story = new SiteStory("newest");
        story.Sites[1].Save();
        story.Set(0, "k");
        DeleteAndForget(story, 0);

        story.Restore(1);
        story.Set(1, "k");
        story.Hear(2, 1);
        story.Hear(0, 2);
        story.Rest();

        Assert.All(story.Sites, site => Assert.Equal(["delete"], LostAt(site)));
    }

    [Fact]
    public void Delete_that_agrees_with_a_later_one_is_listed_nowhere()
    {
        using var story = AgreeingDeletes();
        story.Hear(2, 0);
        Assert.Equal(["delete"], LostAt(story.Sites[2]));

        story.Rest();

        Assert.All(story.Sites, site => Assert.Empty(LostAt(site)));
    }

    [Fact]
    public void Page_tells_of_agreeing_versions()
    {
        using var story = AgreeingDeletes();

        var told = SiteChange.ReadAll(story.Sites[1].Answer(story.Sites[2], from: 1).Changes).ToList();

        Assert.Single(told, static change => change.Kind == SiteChangeKind.Replaced);
        Assert.All(told.Where(static one => !one.Record.IsEmpty), static one => Assert.Equal(1, one.Record.Span[0]));
    }

    [Fact]
    public void Replaced_version_goes_although_its_site_has_written_since()
    {
        using var story = new SiteStory("newest");
        story.Set(1, "k");
        story.Hear(2, 1);
        story.Set(2, "k");
        story.Set(0, "k");
        story.Hear(1, 0);
        story.Set(1, "k");
        Assert.Equal(["""{"v":0}"""], LostAt(story.Sites[1]));

        story.Hear(1, 2);
        story.Rest();

        Assert.All(story.Sites, site => Assert.Equal(["""{"v":1}"""], LostAt(site)));
    }

    /// <summary>Two sites delete a row, and one writes it first. The third meets the deletes alone.</summary>
    private static SiteStory AgreeingDeletes()
    {
        var story = new SiteStory("newest");
        story.Set(0, "k");
        story.Rest();
        story.Set(2, "k", removes: true);
        story.Set(0, "k");
        story.Set(0, "k", removes: true);
        story.Hear(1, 0);
        story.Hear(1, 2);
        return story;
    }

    private static void DeleteAndForget(SiteStory story, params int[] sites)
    {
        story.Set(0, "k", removes: true);
        story.Wait();
        story.Rest();
        Array.ForEach(sites, story.Sweep);
        Assert.All(sites, site => Assert.Null(story.Sites[site].Row("k").Newest));
    }

    private static string[] LostAt(ModelSite site) =>
        [.. site.Lost("k").Select(static one => one.IsDelete ? "delete" : Text(one.Content))];

    /// <returns>The first promise that was broken; null for none.</returns>
    private static string? Play(string rule, bool restores, int seed, bool traces)
    {
        var chance = new Random(seed);
        using var story = new SiteStory(rule) { Traces = traces };
        for (var step = 0; step < 300; step++)
        {
            var (site, what) = (chance.Next(3), chance.Next(restores ? 99 : 94));
            var other = (site + 1 + chance.Next(2)) % 3;
            // Most rows are left alone after a while, so their tombstones go and no later write hides a fault.
            var key = chance.Next(3) == 0 ? chance.Next((step / 20) + 2) : (step / 20) + chance.Next(2);
            Action act = what switch
            {
                < 40 => () => story.Set(site, $"{key}", removes: what < 18),
                < 78 => () => story.Hear(site, other),
                < 84 => () => story.Sites[site].Ask(story.Sites[other]),
                < 94 => () => story.Sweep(site),
                < 96 => story.Sites[site].DropHistory,
                < 98 => story.Sites[site].Save,
                _ => () => story.Restore(site),
            };
            act();
        }

        story.Rest();
        return story.Faults().FirstOrDefault();
    }
}
