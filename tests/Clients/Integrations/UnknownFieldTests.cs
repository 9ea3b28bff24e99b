using System.Text.Json;
using System.Text.Json.Serialization;
using RaftCluster.Client;

namespace RaftCluster.Tests.Integrations;

/// <summary>The stored row has fields called "new", which the type lacks.</summary>
public sealed class UnknownFieldTests : AccountTests
{
    private const string Stored =
        "{'members':[{'name':'eve','new':1},{'name':'ada','new':2}],"
        + "'lead':{'name':'ben','new':3},'notes':{'a':'x','b':'y'},'new':4}";

    private static readonly (Action<Team> Change, string Old, string New)[] _changes =
    [
        (team => team.Members.RemoveAt(0), "{'name':'eve','new':1},", ""),
        (team => team.Members.Add(new() { Name = "kim" }), "}]", "},{'name':'kim'}]"),
        (team => team.Lead.Name = "bob", "ben", "bob"),
        (team => team.Notes.Remove("a"), "'a':'x',", ""),
        (team => team.Notes["b"] = null, "'y'", "null"),
    ];

    private TableClient<Team> Teams => Client.Table("t", TypeOf<Team>(JsonSerializerOptions.Web));

    [Fact]
    public async Task Each_set_of_changes_is_stored_and_nothing_else()
    {
        for (var set = 0; set < 1 << _changes.Length; set++)
        {
            var chosen = _changes.Where((_, at) => ((set >> at) & 1) == 1).ToList();
            await StoreAsync(Stored);

            var failed = await Record.ExceptionAsync(() => Teams.UpdateAsync("1", Change, null, Cancellation));

            // To remove one element and add another may be to rename it, which would erase its field.
            var mayErase = (set & 3) == 3;
            Assert.Equal(mayErase ? typeof(InvalidOperationException) : null, failed?.GetType());
            Assert.Equal(
                mayErase
                    ? Stored
                    : chosen.Aggregate(Stored, (text, one) => text.Replace(one.Old, one.New, StringComparison.Ordinal)),
                await StoredAsync()
            );

            Team Change(Team? team)
            {
                chosen.ForEach(one => one.Change(team!));
                return team!;
            }
        }
    }

    [Fact]
    public async Task Keys_of_a_dictionary_differ_by_their_case()
    {
        await StoreAsync(Stored);

        await SetNotesAsync(notes => new(notes) { ["A"] = "z" });
        Assert.Contains("'a':'x','b':'y','A':'z'", await StoredAsync(), StringComparison.Ordinal);

        await SetNotesAsync(_ => new() { ["B"] = "y" });
        Assert.Contains("'notes':{'B':'y'}", await StoredAsync(), StringComparison.Ordinal);

        Task SetNotesAsync(Func<Dictionary<string, string?>, Dictionary<string, string?>> change) =>
            Teams.UpdateAsync("1", team => team! with { Notes = change(team.Notes) }, null, Cancellation);
    }

    [Fact]
    public async Task Extension_data_travels_with_a_changed_element()
    {
        await StoreAsync("{'members':[{'name':'eve','new':1},{'name':'ada','new':2}]}");

        await Client
            .Table<Club>("t")
            .UpdateAsync("1", club => new([club!.Members[1] with { Name = "kim" }]), null, Cancellation);

        Assert.Equal("{'members':[{'name':'kim','new':2}]}", await StoredAsync());
    }

    private sealed record Team(List<Person> Members, Person Lead, Dictionary<string, string?> Notes);

    private sealed class Person
    {
        public string? Name { get; set; }
    }

    private sealed record Club(List<Visitor> Members);

    private sealed record Visitor
    {
        public string? Name { get; set; }

        [JsonExtensionData]
        public Dictionary<string, JsonElement>? Rest { get; set; }
    }
}
