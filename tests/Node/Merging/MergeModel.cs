namespace RaftCluster.Tests.Merging;

/// <summary>A row as users think of it: a number for each column, element of a set (0) and member of a map.</summary>
internal sealed class ModelRow : SortedDictionary<(string Column, int Item), int>
{
    public override string ToString() =>
        string.Join(' ', this.Select(cell => $"{cell.Key.Column}[{cell.Key.Item}]={cell.Value}"));
}

/// <summary>
/// What <c>sum</c>, <c>set</c>, <c>map</c> and <c>newest</c> mean. It keeps every write for ever, with the writes that
/// it was built on.
/// <list type="bullet">
/// <item>A write stands until a write that knew of it replaces or removes it, or until it expires.</item>
/// <item>The row is made of the writes that stand, and of all that they were built on.</item>
/// <item>Each of those adds facts and takes facts away. A sum is the sum of its facts; elsewhere the latest fact
/// counts.</item>
/// <item>A row that is made anew takes away all facts that its writer knew of.</item>
/// </list>
/// </summary>
/// <param name="places">How many places there are.</param>
/// <param name="expiresWhole">Whether writes don't expire by themselves: a place deletes its row when the last has run
/// out.</param>
internal sealed class MergeModel(int places, bool expiresWhole)
{
    private readonly HashSet<Write>[] _known = [.. Enumerable.Range(0, places).Select(_ => new HashSet<Write>())];
    private int _written;

    public long Now { get; private set; }

    public static bool IsSum(string column) => column.StartsWith("sum", StringComparison.Ordinal);

    /// <summary>What a place shows; null for no row.</summary>
    public ModelRow? Show(int place) => Read(place) is { Count: > 0 } facts ? RowOf(facts) : null;

    /// <summary>The facts that a reader at a place is shown.</summary>
    public HashSet<Fact> Read(int place)
    {
        var basis = BasisAt(place);
        return [.. basis.SelectMany(write => write.Adds).Except(basis.SelectMany(write => write.Removes))];
    }

    public void Pass(long milliseconds)
    {
        Now += milliseconds;
        for (var place = 0; place < places; place++)
        {
            if (Standing(place) is [_, ..] writes && writes.TrueForAll(write => write.Expires <= Now))
            {
                Delete(place);
            }
        }
    }

    public void Tell(int from, int to) => _known[to].UnionWith(_known[from]);

    /// <summary>
    /// Writes a whole row. What differs from <paramref name="read"/>, or else from the row here, is the change.
    /// </summary>
    public void Put(int place, ModelRow row, long expires = long.MaxValue, HashSet<Fact>? read = null)
    {
        var here = Read(place);
        var write = Begin(place, expires);
        read = here.Count == 0 ? [] : read ?? here;
        var before = RowOf(read);
        write.Removes.UnionWith(read.Where(fact => !row.ContainsKey(fact.Cell)));
        foreach (
            var (cell, value) in row.Where(cell => !before.TryGetValue(cell.Key, out var old) || old != cell.Value)
        )
        {
            Set(write, here, cell, IsSum(cell.Column) ? value - before.GetValueOrDefault(cell) : value);
        }
    }

    /// <summary>Adds to a sum, or sets or removes (null) another cell. The row keeps its expiry.</summary>
    public void Change(int place, (string Column, int Item) cell, int? value)
    {
        var here = Read(place);
        Set(Begin(place, Standing(place).Max(write => write.Expires)), here, cell, value);
    }

    public void Delete(int place) => Begin(place, expires: long.MinValue);

    /// <summary>
    /// Adds columns while all places know the same. The row that is there shows their defaults, which count once.
    /// </summary>
    public void AddColumns(ModelRow defaults)
    {
        var seed = new Write(long.MinValue, [], []);
        seed.Adds.UnionWith(defaults.Select(cell => new Fact(cell.Key, cell.Value, Order: 0)));
        foreach (var write in Standing(0))
        {
            write.Basis.Add(seed);
        }

        Array.ForEach(_known, known => known.Add(seed));
    }

    private static ModelRow RowOf(HashSet<Fact> facts)
    {
        var row = new ModelRow();
        foreach (var cell in facts.GroupBy(fact => fact.Cell))
        {
            row[cell.Key] = IsSum(cell.Key.Column)
                ? cell.Sum(fact => fact.Value)
                : cell.MaxBy(fact => fact.Order)!.Value;
        }

        return row;
    }

    private void Set(Write write, HashSet<Fact> here, (string Column, int Item) cell, int? value)
    {
        write.Removes.UnionWith(here.Where(fact => fact.Cell == cell && !IsSum(cell.Column)));
        write.Adds.UnionWith(value is null ? [] : [new Fact(cell, value.Value, _written)]);
    }

    private List<Write> Standing(int place) =>
        [.. _known[place].Except(_known[place].SelectMany(write => write.Replaced)).Where(Stands)];

    private bool Stands(Write write) => write.Expires > (expiresWhole ? long.MinValue : Now);

    private HashSet<Write> BasisAt(int place) => [.. Standing(place).SelectMany(write => write.Basis.Append(write))];

    private Write Begin(int place, long expires)
    {
        var basis = BasisAt(place);
        var write = new Write(expires, [.. _known[place]], basis.Count > 0 ? basis : [.. _known[place]]);
        write.Removes.UnionWith(basis.Count > 0 ? [] : _known[place].SelectMany(old => old.Adds));
        _known[place].Add(write);
        _written++;
        return write;
    }

    internal sealed record Fact((string Column, int Item) Cell, int Value, int Order);

    private sealed record Write(long Expires, HashSet<Write> Replaced, HashSet<Write> Basis)
    {
        public HashSet<Fact> Adds { get; } = [];

        public HashSet<Fact> Removes { get; } = [];

        public bool Equals(Write? other) => ReferenceEquals(this, other);

        public override int GetHashCode() => Adds.GetHashCode();
    }
}
