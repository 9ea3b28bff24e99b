namespace RaftCluster.Tests.Architecture;

/// <summary>The layers inside a feature, which is one project.</summary>
public sealed class FeatureTests
{
    [Theory]
    [InlineData("Http", "Http")]
    [InlineData("Api", "Api|Http")]
    public void Inner_folders_of_a_feature_use_no_outer_layer(string layer, string allowed)
    {
        // The layers above Features are open to all of it, so the order of the tables can't hold this.
        var users = Layers
            .Uses([.. Repository.Sources("src/Node")])
            .Where(use => use.Folder == layer)
            .Select(use => Layers.FolderOf(use.By).Split('/'))
            .Where(folder => folder is ["Features", _, _])
            .ToList();

        Assert.NotEmpty(users);
        Assert.All(users, folder => Assert.Matches($"^({allowed})$", folder[2]));
    }
}
