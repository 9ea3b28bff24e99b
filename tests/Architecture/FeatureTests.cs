namespace RaftCluster.Tests.Architecture;

/// <summary>The features in <c>src/Node/Features</c> build on the core, which does not know them.</summary>
public sealed class FeatureTests
{
    [Fact]
    public void Outside_Features_only_Tools_and_Host_name_a_feature()
    {
        var features = Directory
            .GetDirectories(Path.Combine(Repository.Root, "src/Node/Features"))
            .Select(folder => $"Features.{Path.GetFileName(folder)}")
            .ToList();

        // A type can't be named without its namespace, which is either imported or written before it.
        var users = Repository
            .Sources("src/Node")
            .Where(source => features.Any(source.Names))
            .Select(source => source.Path)
            .ToList();

        Assert.Contains("src/Node/Host/NodeFeatures.cs", users);
        Assert.All(users, path => Assert.Matches("^src/Node/(Features|Tools|Host)/", path));
    }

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
