using System.Text.Json;
using RaftCluster.Node.Core.Tables;

namespace RaftCluster.Tests.Node.Api;

/// <summary>Which error is reported when an object has several.</summary>
public sealed class ObjectReaderTests
{
    [Theory]
    [InlineData("""{"b":1,"a":1}""", false, "a")]
    [InlineData("""{"b":1,"a":1}""", true, "b")]
    [InlineData("""{"aa":"x"}""", false, "a")]
    [InlineData("""{"aa":"x"}""", true, "aa")]
    [InlineData("""{"b":true}""", true, "a")]
    [InlineData("""{"a":"x","a":"x"}""", true, "a")]
    [InlineData("[]", true, "")]
    public void Reports_the_first_error_found_or_the_first_in_the_text(string json, bool inTextOrder, string place)
    {
        var reader = new ObjectReader(JsonElement.Parse(json), inTextOrder);
        if (reader.Text("a") is null)
        {
            reader.Fail("a", "is missing");
        }

        reader.Flag("b");
        reader.End();

        Assert.Equal(place, reader.Fault?.Path);
    }
}
