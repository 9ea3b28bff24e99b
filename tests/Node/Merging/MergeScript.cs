using System.Globalization;
using System.Text.Json;

namespace RaftCluster.Tests.Merging;

/// <summary>One row of a merged table at some places, which hear of each other only when they are told.</summary>
internal interface IMergedPlaces
{
    /// <summary>Whether puts take a context.</summary>
    bool HasContexts { get; }

    /// <summary>Whether concurrent writes all count until the last one expires.</summary>
    bool ExpiresWhole => false;

    /// <summary>Defines the table everywhere, by its columns as they are stored.</summary>
    void Define(string columns);

    /// <summary>The row as it is shown, or null; and the context of that read.</summary>
    (string? Json, string? Context) Get(int place);

    void Put(int place, string json, long ttlMs, string? context);

    void Add(int place, string column, string amount);

    void Delete(int place);

    void Tell(int from, int to);

    /// <summary>Moves all clocks.</summary>
    void Pass(long milliseconds);
}

/// <summary>Places that can add and remove single elements.</summary>
internal interface IElementPlaces : IMergedPlaces
{
    void Change(int place, string column, string element, bool adds);
}

/// <summary>Does random things to a table and to the model, and compares all places after each.</summary>
internal sealed class MergeScript(IMergedPlaces real, int seed)
{
    public const int Places = 3;

    private const string First = """
        {"name":"sum","nullable":false,"type":"number","merge":"sum"},{"name":"set","nullable":false,"type":"array","merge":"set"},
        {"name":"map","nullable":false,"type":"object","merge":"map"},{"name":"note","nullable":false,"type":"object"}
        """;

    private const string Added = """
        ,{"name":"sum2","nullable":false,"type":"number","merge":"sum","default":100,"earlier":100},
        {"name":"set2","nullable":false,"type":"array","merge":"set","default":[1,2],"earlier":[1,2]},
        {"name":"map2","nullable":false,"type":"object","merge":"map","default":{"1":{"a":7,"b":"é"}},"earlier":{"1":{"a":7,"b":"é"}}},
        {"name":"note2","nullable":false,"type":"object","default":{"a":7,"b":"é"},"earlier":{"a":7,"b":"é"}}
        """;

    private readonly Random _random = new(seed);
    private readonly MergeModel _model = new(Places, real.ExpiresWhole);
    private readonly List<string> _columns = ["sum", "set", "map", "note"];
    private readonly List<string> _done = [];
    private readonly Reading?[] _readings = new Reading?[Places];

    public void Run(int steps)
    {
        real.Define($"[{First}]");
        var growsAt = _random.Next(steps);
        for (var step = 0; step < steps; step++)
        {
            // Later writes have later times, and no expiry falls on a step.
            Pass(10);
            if (step == growsAt)
            {
                AddColumns();
            }

            Step(_random.Next(Places));
            Compare();
        }

        TellAll();
        Compare();
    }

    private static ModelRow RowOf(string json)
    {
        var row = new ModelRow();
        using var parsed = JsonDocument.Parse(json);
        foreach (var column in parsed.RootElement.EnumerateObject())
        {
            var cells = column.Name[..3] switch
            {
                "sum" => [(0, (int)column.Value.GetDecimal())],
                "set" => column.Value.EnumerateArray().Select(one => ((int)one.GetDecimal(), 0)),
                "map" => column
                    .Value.EnumerateObject()
                    .Select(one => (int.Parse(one.Name, CultureInfo.InvariantCulture), NumberIn(one.Value))),
                _ => [(0, NumberIn(column.Value))],
            };
            foreach (var (item, value) in cells)
            {
                // An element that is there twice fails here.
                row.Add((column.Name, item), value);
            }
        }

        return row;

        static int NumberIn(JsonElement value) => (int)value.GetProperty("a").GetDecimal();
    }

    private void Step(int place)
    {
        var row = _model.Show(place);
        switch (_random.Next(16))
        {
            case < 4:
                Put(place, row, null);
                break;
            case 4 when real.HasContexts:
                _readings[place] = new Reading(row, _model.Read(place), real.Get(place).Context);
                break;
            case 5 or 6 when _readings[place] is { } reading:
                Put(place, reading.Row, reading);
                break;
            case 7 or 8 when row is not null:
                Note($"{place} deletes");
                real.Delete(place);
                _model.Delete(place);
                break;
            case 9 when row is not null:
                var (sum, amount) = (Column("sum"), _random.Next(1, 4) * ((2 * _random.Next(2)) - 1));
                Note($"{place} adds {amount} to {sum}");
                real.Add(place, sum, Spell(amount));
                _model.Change(place, (sum, 0), amount);
                break;
            case 10 when row is not null && real is IElementPlaces elements:
                var (set, element, adds) = (Column("set"), _random.Next(4), _random.Next(2) == 0);
                Note($"{place} {(adds ? "adds" : "removes")} {element} in {set}");
                elements.Change(place, set, Spell(element), adds);
                _model.Change(place, (set, element), adds ? 0 : null);
                break;
            default:
                Tell(place, (place + _random.Next(1, Places)) % Places);
                break;
        }
    }

    /// <summary>Changes a few cells of a row, and writes all of it back in other spellings.</summary>
    private void Put(int place, ModelRow? read, Reading? reading)
    {
        var row = new ModelRow();
        foreach (var (cell, value) in read ?? [])
        {
            row[cell] = value;
        }

        foreach (var column in _columns.Where(_ => read is null || _random.Next(3) == 0))
        {
            var cell = (column, column[..3] is "set" or "map" ? _random.Next(4) : 0);
            row[cell] = column[..3] == "set" ? 0 : _random.Next(1, 12);
            if (column[..3] is "set" or "map" && _random.Next(2) == 0)
            {
                row.Remove(cell);
            }
        }

        var ttl = _random.Next(4) == 0 ? (10 * _random.Next(1, 8)) + 5 : 0;
        var json = $"{{{string.Join(',', _columns.Select(column => $"\"{column}\":{Spell(row, column)}"))}}}";
        Note($"{place} puts {json}, ttl {ttl}, {(reading is null ? "plain" : $"having read {read}")}");
        real.Put(place, json, ttl, reading?.Context);
        _model.Put(place, row, ttl == 0 ? long.MaxValue : _model.Now + ttl, reading?.Facts);
    }

    private string Spell(ModelRow row, string column)
    {
        var cells = row.Where(cell => cell.Key.Column == column).OrderBy(_ => _random.Next()).ToList();
        return column[..3] switch
        {
            "sum" => Spell(cells[0].Value),
            "set" => $"[{string.Join(',', cells.Select(cell => Spell(cell.Key.Item)))}]",
            "map" => $"{{{string.Join(',', cells.Select(cell => $"\"{cell.Key.Item}\":{SpellObject(cell.Value)}"))}}}",
            _ => SpellObject(cells[0].Value),
        };
    }

    private string Spell(int number) =>
        _random.Next(4) switch
        {
            0 => $"{number}.0",
            1 => $"{number * 10}e-1",
            _ => $"{number}",
        };

    private string SpellObject(int number) =>
        _random.Next(2) == 0 ? $$"""{"a":{{Spell(number)}},"b":"é"}""" : $$"""{"b":"\u00e9","a":{{Spell(number)}}}""";

    private string Column(string kind) => _columns.Count > 4 && _random.Next(2) == 0 ? $"{kind}2" : kind;

    private void AddColumns()
    {
        TellAll();
        Note("columns are added");
        real.Define($"[{First}{Added}]");
        _columns.AddRange(["sum2", "set2", "map2", "note2"]);
        _model.AddColumns(RowOf("""{"sum2":100,"set2":[1,2],"map2":{"1":{"a":7}},"note2":{"a":7}}"""));
        Array.Clear(_readings);
    }

    private void Pass(long milliseconds)
    {
        real.Pass(milliseconds);
        _model.Pass(milliseconds);
    }

    private void TellAll()
    {
        foreach (var (from, to) in ((int, int)[])[(1, 0), (2, 0), (0, 1), (0, 2)])
        {
            Tell(from, to);
        }
    }

    private void Tell(int from, int to)
    {
        Note($"{from} tells {to}");
        real.Tell(from, to);
        _model.Tell(from, to);
    }

    private void Note(string step) => _done.Add($"{_model.Now} ms: {step}");

    private void Compare()
    {
        for (var place = 0; place < Places; place++)
        {
            var (expected, shown) = (
                _model.Show(place)?.ToString(),
                real.Get(place).Json is { } json ? RowOf(json).ToString() : null
            );
            if (expected != shown)
            {
                Assert.Fail($"{string.Join('\n', _done)}\n{place} shows {shown}\n and not {expected}");
            }
        }
    }

    private sealed record Reading(ModelRow? Row, HashSet<MergeModel.Fact> Facts, string? Context);
}
