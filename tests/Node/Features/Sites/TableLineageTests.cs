using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Features.Sites;

namespace RaftCluster.Tests.Node.Features.Sites;

/// <summary>What a site remembers of the tables of one name.</summary>
public sealed class TableLineageTests
{
    private const ulong Eu = 1UL << 32;
    private const ulong Us = 2UL << 32;

    [Fact]
    public void Row_has_the_documented_form()
    {
        var later = Begin(Eu + 2, Begin(Eu + 1).MergedWith(Begin(Us + 1))).MergedWith(Begin(Us + 2));
        Assert.Equal(
            """{"base":"0000000100000002","edition":1,"merged":["0000000100000002","0000000200000002"],"left":"""
                + """[{"base":"0000000100000001","edition":1},{"base":"0000000200000001","edition":1}]}""",
            later.ToText()
        );
    }

    [Theory]
    [InlineData(2, 0UL, true)]
    [InlineData(3, 0UL, false)]
    [InlineData(3, Eu + 1, true)]
    public void Site_has_left_until_it_is_taken_out_and_let_in(long edition, ulong follows, bool hasLeft)
    {
        var later = Begin(Eu + 2, Begin(Eu + 1).MergedWith(Begin(Us + 1)));
        Assert.Equal(hasLeft, later.HasLeft(Begin(Us + 1) with { Edition = edition }, follows));
    }

    [Fact]
    public void Long_lineage_of_another_site_is_cut_and_then_changes_nothing()
    {
        var members = Enumerable.Range(1, 5000).Select(static at => Us + (ulong)at);
        var endless = Begin(Us + 1) with { Merged = [.. members] };
        var mine = Begin(Eu + 1).MergedWith(endless);

        Assert.Equal(1000, mine.Merged.Length);
        Assert.True(mine.IsSameTable(endless));
        Assert.Equal(mine.ToText(), mine.MergedWith(endless).ToText());
    }

    private static TableLineage Begin(ulong origin, TableLineage? earlier = null) =>
        TableLineage.OfSharing(earlier?.ToText(), new TableSharing(1, 0, origin));
}
