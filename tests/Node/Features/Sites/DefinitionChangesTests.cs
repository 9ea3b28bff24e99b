using System.Text;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Features.Sites;

namespace RaftCluster.Tests.Node.Features.Sites;

/// <summary>The union of definitions does not depend on the order in which changes arrive.</summary>
public sealed class DefinitionChangesTests
{
    private static readonly TableDefinition _first = new([ColumnOf("a"), ColumnOf("b")], TableKey.Given)
    {
        Sites = ["eu", "us", "ap"],
    };

    [Fact]
    public void Union_is_commutative_associative_and_idempotent()
    {
        for (var seed = 0; seed < 100; seed++)
        {
            var random = new Random(seed);
            var states = Play(random, hasOtherTypes: true).History.ConvertAll(DefinitionChanges.Of);
            for (var round = 0; round < 10; round++)
            {
                var (a, b, c) = (Any(), Any(), Any());
                Assert.Equal(a.With(b).ToText(), b.With(a).ToText());
                Assert.Equal(a.With(b).With(c).ToText(), a.With(b.With(c)).ToText());
                Assert.Equal(a.ToText(), a.With(a).ToText());
            }

            DefinitionChanges Any() => states[random.Next(states.Count)];
        }
    }

    [Theory, InlineData(false), InlineData(true)]
    public void Three_sites_end_with_one_valid_definition(bool hasOtherTypes)
    {
        var contradictions = 0;
        for (var seed = 0; seed < 100; seed++)
        {
            var sites = Play(new Random(seed), hasOtherTypes).Sites;
            var all = sites.Select(DefinitionChanges.Of).Aggregate(static (one, other) => one.With(other));

            var ends = sites.Append(_first).Select(site => all.ApplyTo(site, out var end) ?? TextOf(end));

            Assert.Single(ends.Distinct());
            var contradiction = all.ApplyTo(_first, out var united);
            Assert.Null(RemoteDefinitions.Validate("t", united, "eu", "us"));
            contradictions += contradiction is null ? 0 : 1;
        }

        Assert.Equal(hasOtherTypes, contradictions > 0);
    }

    [Theory]
    [InlineData("{}")]
    [InlineData("""[{"setting":"order"}]""")]
    [InlineData("""[{"setting":"order","value":"a","seen":{"eu":1}}]""")]
    [InlineData("""[{"setting":"order","value":"a","seen":{"0000000000000001":0}}]""")]
    [InlineData("""[{"setting":"maxRows","value":"-1","seen":{}}]""")]
    [InlineData("""[{"setting":"exists:a","value":"{}","seen":{}}]""")]
    [InlineData("""[{"setting":"kind:a","value":"{\"name\":\"b\",\"type\":\"any\",\"nullable\":true}","seen":{}}]""")]
    public void Malformed_changes_are_rejected(string text) =>
        Assert.Throws<FormatException>(() => DefinitionChanges.Parse(text));

    /// <summary>Three sites change the table, and now and then receive each other's changes.</summary>
    private static (TableDefinition[] Sites, List<TableDefinition> History) Play(Random random, bool hasOtherTypes)
    {
        TableDefinition[] sites = [_first, _first, _first];
        List<TableDefinition> history = [];
        for (var step = 0; step < 30; step++)
        {
            var at = random.Next(3);
            var changes = DefinitionChanges.Of(sites[at]);
            if (random.Next(3) == 0)
            {
                var union = changes.With(DefinitionChanges.Of(sites[random.Next(3)]));
                sites[at] = union.ApplyTo(sites[at], out var united) is null ? united : sites[at];
            }
            else
            {
                var wanted = Change(sites[at], random, hasOtherTypes);
                Assert.Null(changes.Record(sites[at], wanted, (ulong)at + 1).ApplyTo(sites[at], out sites[at]));
                Assert.Equal(TextOf(wanted), TextOf(sites[at]));
            }

            history.Add(sites[at]);
        }

        return (sites, history);
    }

    private static TableDefinition Change(TableDefinition table, Random random, bool hasOtherTypes)
    {
        var name = $"{(char)('a' + random.Next(5))}";
        byte[] digit = [(byte)('1' + random.Next(3))];
        var columns = table.Columns;
        return (table.Find(name), random.Next(6)) switch
        {
            (_, 0) => table with { MaxRows = random.Next(4) == 0 ? null : random.Next(100) },
            (_, 1) => table with { Columns = [.. columns.Reverse()] },
            (null, 2) when hasOtherTypes => Add(ColumnOf(name, "string") with { Nullable = true }),
            (null, 3) => Add(ColumnOf(name) with { Nullable = true }),
            (null, _) => Add(
                ColumnOf(name) with
                {
                    Default = new ColumnDefault.Constant(digit),
                    ValueInOlderRows = digit,
                }
            ),
            ({ } old, 2) => Replace(old with { Nullable = true }),
            ({ } old, 3) when old.Type.Name != "string" => Replace(
                old with
                {
                    Default = new ColumnDefault.Constant(digit),
                }
            ),
            ({ } old, 4) => Replace(old with { Type = ColumnOf(name, "any").Type }),
            _ => table with { Columns = columns.RemoveAt(table.IndexOf(name)) },
        };

        TableDefinition Add(Column column) => table with { Columns = columns.Add(column) };

        TableDefinition Replace(Column column) => table with { Columns = columns.SetItem(table.IndexOf(name), column) };
    }

    private static Column ColumnOf(string name, string type = "number") =>
        StoredDefinition.ReadColumn($$"""{"name":"{{name}}","type":"{{type}}","nullable":false}""");

    private static string TextOf(TableDefinition table) =>
        Encoding.UTF8.GetString(DefinitionWriter.Stored(table with { Sharing = default }));
}
