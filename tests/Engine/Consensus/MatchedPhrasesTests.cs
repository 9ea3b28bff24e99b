using RaftCluster.Node.Consensus.Transport;
using RaftCluster.Shared;

namespace RaftCluster.Tests.Consensus;

/// <summary>
/// Released programs decide by these words, and can't be changed. If a test here fails, restore the words: today's
/// programs share the constants, so no other test would notice that the released ones break.
/// </summary>
public sealed class MatchedPhrasesTests
{
    [Theory]
    [InlineData("at the site", MatchedPhrases.AtSite)] // raftctl would blame the voters for a lagging site.
    [InlineData("--join-token-file", MatchedPhrases.JoinTokenOption)] // doctor would warn of a healthy replica.
    [InlineData("does not resolve", MatchedPhrases.Unresolved)] // doctor would miss a name that DNS lacks.
    [InlineData("the JWT's key is unknown", MatchedPhrases.UnknownJwtKey)] // A browser would keep a withdrawn JWT.
    public void Phrase_that_released_clients_match_is_unchanged(string released, string today) =>
        Assert.Equal(released, today);

    // Otherwise each restart of a rolling upgrade would log warnings on the nodes of the other release.
    [Fact]
    public void Rejection_by_a_starting_node_is_unchanged()
    {
        Assert.Equal("is starting or stopping", HelloRejection.StartingOrStopping);
        Assert.True(HelloRejection.IsTransient("n1 is starting or stopping"));
    }
}
