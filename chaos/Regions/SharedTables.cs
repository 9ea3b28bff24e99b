using System.Collections.Concurrent;
using System.Security.Cryptography;
using System.Text.Json;

namespace RaftCluster.Chaos.Regions;

/// <summary>The tables that all regions share, and the rows that the operator knows them to have.</summary>
internal sealed class SharedTables(World world)
{
    /// <summary>A table with the conflict rule <c>newest</c>.</summary>
    public const string Notes = "notes";

    /// <summary>A table with the conflict rule <c>merge</c>, in which <c>v</c> is a sum.</summary>
    public const string Totals = "totals";

    /// <summary>A table in which each region is the home of the keys that begin with its name.</summary>
    public const string Accounts = "accounts";

    private const string Marks = "marks";
    private const string Sites = "\"sites\":[\"eu\",\"us\",\"asia\"]";
    private const string Text = """{"name":"text","type":"string","nullable":true}""";
    private const string Number = """{"name":"v","type":"number","default":0}""";
    private const string Sum = """{"name":"v","type":"number","default":0,"merge":"sum"}""";

    /// <summary>The expected <c>v</c> of each row; null if the row was deleted.</summary>
    private readonly ConcurrentDictionary<(string Table, string Key), int?> _expected = [];
    private readonly ConcurrentDictionary<Region, string> _lastNotes = [];
    private int _serial;

    /// <summary>The definition of a table like <see cref="Accounts"/>.</summary>
    public static string WithHomes =>
        $$"""{{{Sites}},"conflicts":"home","home":{"":"eu","us/":"us","asia/":"asia"},"columns":[{{Number}}]}""";

    public static string PathOf(string table, string key) => $"/v1/tables/{table}/rows/{key}";

    public static string Addition(string table, string key) =>
        $$"""{"then":[{"op":"add","table":"{{table}}","key":"{{key}}","column":"v"}]}""";

    public async Task CreateAsync()
    {
        (string Name, string Definition)[] tables =
        [
            (Notes, $$"""{{{Sites}},"columns":[{{Number}},{{Text}}]}"""),
            (Totals, $$"""{{{Sites}},"conflicts":"merge","columns":[{{Sum}},{{Text}}]}"""),
            (Accounts, WithHomes),
            (Marks, $"{{{Sites}}}"),
        ];
        foreach (var (name, definition) in tables)
        {
            _ = await world.Regions[0].RequireAsync("POST", $"/v1/tables/{name}/ensure", definition);
        }
    }

    /// <summary>Writes to a table of each kind at a region, and deletes the note that it wrote last.</summary>
    public async Task WriteAsync(Region at)
    {
        var key = $"{at}/{Interlocked.Increment(ref _serial)}";
        await PutAsync(at, Accounts, key);
        await PutAsync(at, Notes, key);
        _ = await at.RequireAsync("POST", "/v1/txn", Addition(Totals, "all"));
        _ = _expected.AddOrUpdate((Totals, "all"), 1, (_, sum) => sum + 1);
        if (_lastNotes.TryGetValue(at, out var last))
        {
            await DeleteAsync(at, Notes, last);
        }

        _lastNotes[at] = key;
    }

    public async Task PutAsync(Region at, string table, string key)
    {
        var value = Interlocked.Increment(ref _serial);
        _ = await at.RequireAsync("PUT", PathOf(table, key), $$"""{"v":{{value}}}""");
        Expect(table, key, value);
    }

    public async Task DeleteAsync(Region at, string table, string key)
    {
        _ = await at.RequireAsync("DELETE", PathOf(table, key));
        Expect(table, key, value: null);
    }

    /// <summary>Changes what a row must be in the end, where the manual says that a procedure does that.</summary>
    public void Expect(string table, string key, int? value) => _expected[(table, key)] = value;

    /// <summary>Writes a megabyte that can't be compressed.</summary>
    public async Task WriteBacklogAsync(Region at)
    {
        foreach (var batch in Enumerable.Range(0, 250).Select(row => $"backlog/{at}/{row}").Chunk(25))
        {
            var puts = batch.Select(key =>
                $$$"""{"op":"put","table":"{{{Notes}}}","key":"{{{key}}}","value":{"v":1,"text":"{{{Noise()}}}"}}"""
            );
            _ = await at.RequireAsync("POST", "/v1/txn", $$"""{"then":[{{string.Join(',', puts)}}]}""");
            Array.ForEach(batch, key => Expect(Notes, key, 1));
        }

        static string Noise() => Convert.ToBase64String(RandomNumberGenerator.GetBytes(3000));
    }

    /// <summary>
    /// Returns when each of these regions has what the others have written so far. None may be a standby.
    /// </summary>
    public async Task SyncAsync(params IReadOnlyList<Region> among)
    {
        var mark = $$"""{"v":{{Interlocked.Increment(ref _serial)}}}""";
        await Task.WhenAll(among.Select(region => region.RequireAsync("PUT", PathOf(Marks, region.Name), mark)));
        await Task.WhenAll(
            from reader in among
            from writer in among
            where reader != writer
            select world.Drill.UntilAsync(
                $"{reader} has the writes of {writer}",
                async () =>
                    await reader.SendAsync("GET", PathOf(Marks, writer.Name)) is var reply && reply.Text.Trim() == mark
                        ? null
                        : $"{await reader.SendAsync("GET", "/v1/sites")}"
            )
        );
    }

    /// <summary>Checks that all regions come to have the same tables and rows, and those that are expected.</summary>
    public async Task CheckAsync()
    {
        var first = world.Regions[0];
        var listed = (await first.RequireAsync("GET", "/v1/tables")).Json.GetProperty("items").EnumerateArray();
        var shared = listed.Where(table => table.TryGetProperty("sites", out _));
        var names = shared.Select(table => $"{table.GetProperty("name")}");
        foreach (var table in names.Union(_expected.Keys.Select(row => row.Table)))
        {
            await world.ExpectSoonAsync($"all sites have the right rows in {table}", () => FindDifferenceAsync(table));
        }
    }

    private static async Task<string> DefinitionAsync(Region at, string table)
    {
        var definition = (await at.RequireAsync("GET", $"/v1/tables/{table}")).Json;
        return string.Join(
            ' ',
            ((string[])["sites", "conflicts", "home", "columns"]).Select(field =>
                definition.TryGetProperty(field, out var value) ? value.GetRawText() : ""
            )
        );
    }

    private async Task<string?> FindDifferenceAsync(string table)
    {
        var first = world.Regions[0];
        var (definition, rows) = (await DefinitionAsync(first, table), await first.RowsAsync(table));
        foreach (var other in world.Regions.Skip(1))
        {
            if (await DefinitionAsync(other, table) is var its && its != definition)
            {
                return $"{first} defines it as {definition}, and {other} as {its}";
            }

            var theirs = await other.RowsAsync(table);
            var differing = rows
                .Keys.Union(theirs.Keys)
                .FirstOrDefault(key =>
                    !rows.TryGetValue(key, out var one)
                    || !theirs.TryGetValue(key, out var two)
                    || !JsonElement.DeepEquals(one, two)
                );
            if (differing is not null)
            {
                return $"{differing} differs between {first} and {other}";
            }
        }

        return (
            from row in _expected
            where row.Key.Table == table
            let found = rows.TryGetValue(row.Key.Key, out var value) ? value.GetProperty("v").GetInt32() : (int?)null
            where found != row.Value
            select $"{row.Key.Key} is '{found}', not '{row.Value}'"
        ).FirstOrDefault();
    }
}
