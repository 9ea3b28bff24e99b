using System.Text.Json.Nodes;
using CsCheck;
using RaftCluster.StateMachine.Replicas;
using static RaftCluster.Tests.StateMachine.Entries;

namespace RaftCluster.Tests.Node.Features.Sites;

/// <summary>Sites that send deltas have the same rows as sites that send whole rows.</summary>
public sealed class DeltaModelTests
{
    private const string Columns = """
        [{"name":"set","nullable":false,"type":"array","merge":"set"},
        {"name":"map","nullable":false,"type":"object","merge":"map"},
        {"name":"sum","nullable":false,"type":"number","merge":"sum"},
        {"name":"list","nullable":false,"type":"array"},
        {"name":"text","nullable":false,"type":"string"}]
        """;

    [Fact, Long]
    public void Deltas_give_the_same_rows_as_whole_rows_in_any_story() =>
        Gen.Int.Seeded().Sample(Play, iter: 15, threads: 1);

    [Theory]
    [InlineData("set")]
    [InlineData("remove")]
    [InlineData("map")]
    [InlineData("sum")]
    [InlineData("list")]
    [InlineData("text")]
    public void Concurrent_and_relayed_edits_travel_as_short_deltas(string edit)
    {
        using var story = new Story(sendsDeltas: true);
        var sites = story.Sites;
        story.Edit(0, edit, 0);
        ModelSite.Meet(sites);

        for (var number = 1; number < 9; number += 2)
        {
            story.Edit(0, edit, number);
            story.Edit(1, edit, number + 1);
            sites[0].Hear(sites[1]);
            sites[2].Hear(sites[0]);
        }

        ModelSite.Meet(sites);

        Assert.All(sites, site => Assert.Equal(0, site.MissedBases));
        Assert.All(sites, site => Assert.InRange(site.DeltaLengths.Max(), 1, 900));
        Assert.InRange(sites[2].DeltaLengths.Count, 8, int.MaxValue);
    }

    [Fact]
    public void Row_travels_whole_when_its_base_is_too_far_back()
    {
        using var story = new Story(sendsDeltas: true);
        var sites = story.Sites;
        story.Edit(0, "set", 0);
        ModelSite.Meet(sites);
        story.Edit(0, "set", 1);
        for (var number = 2; number < 20; number++)
        {
            story.Edit(1, "set", number);
        }

        sites[1].Hear(sites[0]);

        Assert.Equal(1, sites[1].MissedBases);
        Assert.Contains("\"new-1\"", Text(sites[1].Row("k").Newest!.Content), StringComparison.Ordinal);
    }

    private static void Play(int seed)
    {
        using var whole = new Story(sendsDeltas: false);
        using var deltas = new Story(sendsDeltas: true);
        var random = new Random(seed);
        for (var step = 0; step < 80; step++)
        {
            var act = Draw(random, step);
            act(whole);
            act(deltas);
            Assert.Equal(whole.State(), deltas.State());
        }

        ModelSite.Meet(whole.Sites);
        ModelSite.Meet(deltas.Sites);
        Assert.Equal(whole.State(), deltas.State());
    }

    private static Action<Story> Draw(Random random, int step)
    {
        var site = random.Next(3);
        var other = (site + 1 + random.Next(2)) % 3;
        var edit = random.GetItems<string>(["set", "remove", "map", "sum", "list", "text"], 1)[0];
        return random.Next(100) switch
        {
            < 40 => story => story.Edit(site, edit, step),
            < 43 => story => story.Sites[site].Set("k", null),
            < 80 => story => story.Sites[site].Hear(story.Sites[other]),
            < 88 => story => story.Sites[site].Ask(story.Sites[other]),
            < 92 => story => story.Sites[site].RepeatFrom(story.Sites[other], revisions: 5),
            < 95 => story => story.Sites[site].DropHistory(),
            < 98 => story => story.Sites[site].Save(),
            _ => story => story.Sites[site].Restore(),
        };
    }

    /// <summary>Three sites that edit one large row.</summary>
    private sealed class Story : IDisposable
    {
        private long _time = 1_000_000;

        public Story(bool sendsDeltas) =>
            Sites = [
                .. Enumerable
                    .Range(0, 3)
                    .Select(at => new ModelSite(at, "merge", () => _time += 10, columns: Columns)
                    {
                        AcceptsDeltas = sendsDeltas,
                    }),
            ];

        public ModelSite[] Sites { get; }

        public void Edit(int site, string edit, int number)
        {
            var row = Sites[site].Row("k").Newest is { IsDelete: false } stored
                ? JsonNode.Parse(stored.Content.Span)!
                : NewRow();
            Action change = edit switch
            {
                "set" => () => row["set"]!.AsArray().Add((JsonNode)$"new-{number}"),
                "remove" => () => row["set"]!.AsArray().RemoveAt(number),
                "map" => () => row["map"]![$"m{number % 5}"] = number,
                "sum" => () => row["sum"] = (int)row["sum"]! + number,
                "list" => () => row["list"]!.AsArray().Insert(number, (JsonNode)number),
                _ => () => row["text"] = ((string)row["text"]!).Insert(7 * number, "new"),
            };
            change();
            Sites[site].Set("k", row.ToJsonString());
        }

        /// <summary>Each site's record of the row, and its lost versions.</summary>
        public List<string> State() =>
            [
                .. Sites.Select(static site => Convert.ToHexString(ReplicaRecord.Encode(site.Row("k")))),
                .. Sites.SelectMany(static site => site.Lost("k")).Select(static lost => Text(lost.Content)),
            ];

        public void Dispose() => Array.ForEach(Sites, static site => site.Dispose());

        private static JsonNode NewRow()
        {
            var numbers = string.Join(',', Enumerable.Range(1000, 200));
            return JsonNode.Parse(
                $$"""{"set":[{{numbers}}],"map":{},"sum":0,"list":[{{numbers}}],"text":"{{numbers}}"}"""
            )!;
        }
    }
}
