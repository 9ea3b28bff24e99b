using System.Collections;
using System.Text.RegularExpressions;
using RaftCluster.Node.Host;
using RaftCluster.Node.Platform.Configuration;
using YamlDotNet.RepresentationModel;
using Programs = RaftCluster.Tests.Node.Operations.Metrics.PrometheusTools;

namespace RaftCluster.Tests.Deploy;

/// <summary>
/// The manifests of deploy/kubernetes: that a pod's environment is what a node starts with, that who is to find whom
/// does, and that probes ask for what is there. Their form is checked by deploy/kubernetes/validate, against
/// Kubernetes's own schemas.
/// </summary>
public sealed partial class ManifestTests
{
    private static readonly Dictionary<string, string> _labelsOfPods = new()
    {
        ["app.kubernetes.io/name"] = "raftcluster",
    };

    private static readonly YamlMappingNode[] _objects =
    [
        .. Directory
            .GetFiles(Path.Combine(Repository.Root, "deploy/kubernetes"), "*.yaml")
            .Order(StringComparer.Ordinal)
            .Where(file => Path.GetFileName(file) != "kustomization.yaml")
            .SelectMany(Documents),
    ];

    private static YamlNode Set => One("StatefulSet");

    private static YamlNode Pod => At(Set, "spec.template");

    private static YamlNode Container => At(Pod, "spec.containers")[0];

    [Theory]
    [InlineData("raftcluster-0")]
    [InlineData("raftcluster-2")]
    public void Pod_environment_makes_a_named_node_of_a_new_cluster(string pod)
    {
        var options = Assert.IsType<OptionsResult.Valid>(OptionReader.Read([], Environment(pod))).Options;

        var name = $"{pod}.{Text(Set["spec"], "serviceName")}.production.svc";
        Assert.Equal(
            (pod, $"https://{name}:8001/", $"{name}:7001"),
            (options.Node, options.Http.AbsoluteUri, options.Peer.ToString())
        );
        Assert.Equal(
            ("0.0.0.0:8001", "0.0.0.0:7001"),
            (options.HttpEndPoint.ToString(), options.PeerEndPoint.ToString())
        );
        Assert.Equal(
            Enumerable
                .Range(0, int.Parse(Text(Set["spec"], "replicas"), System.Globalization.CultureInfo.InvariantCulture))
                .Select(at => $"raftcluster-{at}"),
            options.Members.Select(member => member.Id)
        );
        Assert.StartsWith(
            Text(At(Container, "volumeMounts")[0], "mountPath") + "/",
            options.Data,
            StringComparison.Ordinal
        );
        // All of them make one cluster of it.
        Assert.Equal(
            Assert.IsType<OptionsResult.Valid>(OptionReader.Read([], Environment("raftcluster-1"))).Options.ClusterId,
            options.ClusterId
        );
    }

    [Fact]
    public void Pods_require_tls_and_tokens_whose_secrets_a_job_creates()
    {
        var read = Assert.IsType<OptionsResult.Valid>(OptionReader.Read([], Environment("raftcluster-0")));
        Assert.True(read.Options is { Insecure: false, Tls.IsOptional: false, AdminTokenFile: not null });

        var created =
            from job in _objects
            where Text(job, "kind") == "Job"
            from variable in (YamlSequenceNode)At(job, "spec.template.spec.containers")[0]["env"]
            where Text(variable, "name") is "ADMIN_SECRET" or "TLS_SECRET"
            select Text(variable, "value");
        var mounted =
            from volume in (YamlSequenceNode)At(Pod, "spec.volumes")
            where Text(volume, "name") != "tmp"
            select Text(volume["secret"], "secretName");
        Assert.Equal(mounted.Order(StringComparer.Ordinal), created.Order(StringComparer.Ordinal));
    }

    [Fact]
    public void Pod_takes_the_mark_from_the_config_map()
    {
        var variables = Environment("raftcluster-0", KeyValuePair.Create("RAFT_FIRST_START", "never"));

        var options = Assert.IsType<OptionsResult.Valid>(OptionReader.Read([], variables)).Options;

        Assert.Equal(FirstStart.Never, options.FirstStart);
    }

    [Fact]
    public void Image_alone_starts_no_node_without_tls_and_tokens()
    {
        var variables = new Hashtable(ImageVariables()) { ["RAFT_NODE"] = "n1" };

        var error = Assert.Single(Assert.IsType<OptionsResult.Invalid>(OptionReader.Read([], variables)).Errors);
        Assert.EndsWith("or --insecure (RAFT_INSECURE=true)", error, StringComparison.Ordinal);

        variables["RAFT_INSECURE"] = "true";
        Assert.IsType<OptionsResult.Valid>(OptionReader.Read([], variables));
    }

    [Theory]
    [InlineData("deploy/compose.yaml")]
    [InlineData("deploy/containers/compose.yaml")]
    public void Compose_keeps_each_mark_on_a_volume_apart_from_the_data(string file)
    {
        var compose = Documents(Path.Combine(Repository.Root, file)).Single();
        Assert.Contains("mark", ((YamlMappingNode)compose["volumes"]).Children.Keys.Select(key => key.ToString()));
        foreach (var name in (string[])["n1", "n2", "n3"])
        {
            var node = compose["services"][name];
            Assert.StartsWith("/mark/", Text(node["environment"], "RAFTCLUSTER_MARK"), StringComparison.Ordinal);
            Assert.Contains("mark:/mark", ((YamlSequenceNode)node["volumes"]).Select(volume => volume.ToString()));
        }
    }

    [Fact]
    public void A_pod_that_scaling_adds_joins_by_the_service_for_clients()
    {
        var options = Assert.IsType<OptionsResult.Valid>(OptionReader.Read([], Environment("raftcluster-3"))).Options;

        var service = Assert.Single(
            _objects,
            found => Text(found, "kind") == "Service" && !Map(found["spec"]).ContainsKey("publishNotReadyAddresses")
        );
        Assert.Equal(
            new Uri($"https://{Text(service["metadata"], "name")}.production.svc:8001"),
            Assert.Single(options.Join)
        );
        Assert.Equal("raftcluster-3.raftcluster-nodes.production.svc", options.Http.Host);
    }

    [Fact]
    public void Every_selector_finds_the_pods_and_every_port_is_one_of_theirs()
    {
        Assert.Equal(_labelsOfPods, Map(At(Pod, "metadata.labels")));
        Assert.Equal(_labelsOfPods, Map(At(Set, "spec.selector.matchLabels")));
        Assert.Equal(_labelsOfPods, Map(At(One("PodDisruptionBudget"), "spec.selector.matchLabels")));
        Assert.Equal(_labelsOfPods, Map(At(One("NetworkPolicy"), "spec.podSelector.matchLabels")));
        var ports = ((YamlSequenceNode)At(Container, "ports")).ToDictionary(
            port => Text(port, "name"),
            port => Text(port, "containerPort")
        );
        Assert.Equal(["http", "peer"], ports.Keys);
        Assert.All(
            _objects.Where(found => Text(found, "kind") == "Service"),
            service =>
            {
                Assert.All(_labelsOfPods, label => Assert.Contains(label, Map(At(service, "spec.selector"))));
                Assert.All(
                    (YamlSequenceNode)At(service, "spec.ports"),
                    port => Assert.Equal(ports[Text(port, "targetPort")], Text(port, "port"))
                );
            }
        );
        Assert.All(
            ((YamlSequenceNode)At(One("NetworkPolicy"), "spec.ingress")).SelectMany(rule =>
                (YamlSequenceNode)rule["ports"]
            ),
            port => Assert.Contains(Text(port, "port"), ports.Keys)
        );
    }

    [Fact]
    public void Each_pod_has_a_name_that_does_not_wait_until_it_is_ready()
    {
        var headless = Assert.Single(
            _objects,
            found =>
                Text(found, "kind") == "Service" && Text(found["metadata"], "name") == Text(Set["spec"], "serviceName")
        );
        Assert.Equal(
            ("None", "true"),
            (Text(headless["spec"], "clusterIP"), Text(headless["spec"], "publishNotReadyAddresses"))
        );
    }

    [Fact]
    public void Probes_use_real_routes_and_do_not_restart_an_unready_node()
    {
        var described = NodeFeatures.AllRoutes.Select(route => route.Path).ToList();
        foreach (
            var (probe, path) in (ReadOnlySpan<(string, string)>)
                [("startupProbe", "/livez"), ("livenessProbe", "/livez"), ("readinessProbe", "/readyz")]
        )
        {
            Assert.Equal(
                (path, "http"),
                (Text(At(Container, $"{probe}.httpGet"), "path"), Text(At(Container, $"{probe}.httpGet"), "port"))
            );
            Assert.Contains(path, described);
        }
    }

    [Fact]
    public void The_pods_user_is_that_of_the_container_file()
    {
        var file = File.ReadAllText(Path.Combine(Repository.Root, "deploy/node.dockerfile"));
        Assert.Equal(
            Text(At(Pod, "spec.securityContext"), "runAsUser"),
            Regex.Match(file, @"^USER (\d+):\1$", RegexOptions.Multiline).Groups[1].Value
        );
        var variables = Regex.Matches(file, @"RAFT_\w+").Select(match => match.Value).ToList();
        Assert.NotEmpty(variables);
        Assert.All(variables, variable => Assert.Contains(variable, OptionList.All.Select(line => line.Variable)));
    }

    [Fact]
    public void The_compose_file_starts_three_nodes_that_know_each_other()
    {
        var services = Documents(Path.Combine(Repository.Root, "deploy/compose.yaml")).Single()["services"];
        foreach (var name in (string[])["n1", "n2", "n3"])
        {
            var environment = Map(services[name]["environment"]);
            foreach (var (variable, value) in ImageVariables())
            {
                environment[variable] = value;
            }

            var options = Assert.IsType<OptionsResult.Valid>(OptionReader.Read([], new Hashtable(environment))).Options;
            Assert.Equal((name, 3, name), (options.Node, options.Members.Length, options.Http.Host));
            Assert.Equal("0.0.0.0:8001", options.HttpEndPoint.ToString());
        }
    }

    [Fact]
    public async Task Kustomize_makes_them_one()
    {
        Assert.SkipUnless(Programs.Has("kubectl"), "needs kubectl");
        var (code, said) = await Programs.RunAsync(
            "kubectl",
            ["kustomize", Path.Combine(Repository.Root, "deploy/kubernetes")]
        );
        Assert.True(code == 0, said);
        Assert.Equal(_objects.Length, Regex.Count(said, "^kind: ", RegexOptions.Multiline));
        Assert.Contains("image: registry.example/raftcluster-node:", said, StringComparison.Ordinal);
    }

    private static Dictionary<string, string> ImageVariables() =>
        File.ReadLines(Path.Combine(Repository.Root, "deploy/node.dockerfile"))
            .Where(line => line.StartsWith("ENV ", StringComparison.Ordinal))
            .SelectMany(line => line.Split(' ').Skip(1))
            .Select(stated => stated.Split('='))
            .ToDictionary(stated => stated[0], stated => stated[1]);

    /// <summary>What a container of this pod finds, after something has added these keys to the ConfigMap.</summary>
    private static Hashtable Environment(string pod, params KeyValuePair<string, string>[] added)
    {
        var found = new Dictionary<string, string>(added);
        foreach (var (name, value) in Map(One("ConfigMap")["data"]))
        {
            found[name] = value;
        }

        foreach (var variable in (YamlSequenceNode)Container["env"])
        {
            found[Text(variable, "name")] =
                variable is YamlMappingNode { Children: var children } && children.ContainsKey("value")
                    ? Reference().Replace(Text(variable, "value"), match => found[match.Groups[1].Value])
                    : Text(At(variable, "valueFrom.fieldRef"), "fieldPath") switch
                    {
                        "metadata.name" => pod,
                        "metadata.namespace" => "production",
                        var other => throw new InvalidDataException($"{other} is not known here"),
                    };
        }

        return new Hashtable(found);
    }

    private static IEnumerable<YamlMappingNode> Documents(string file)
    {
        var yaml = new YamlStream();
        using var text = File.OpenText(file);
        yaml.Load(new YamlDotNet.Core.MergingParser(new YamlDotNet.Core.Parser(text)));
        return [.. yaml.Documents.Select(document => (YamlMappingNode)document.RootNode)];
    }

    private static YamlMappingNode One(string kind) => Assert.Single(_objects, found => Text(found, "kind") == kind);

    private static YamlNode At(YamlNode node, string path) => path.Split('.').Aggregate(node, (at, name) => at[name]);

    private static string Text(YamlNode node, string name) => ((YamlScalarNode)node[name]).Value!;

    private static Dictionary<string, string> Map(YamlNode node) =>
        ((YamlMappingNode)node)
            .Children.Where(child => child.Value is YamlScalarNode)
            .ToDictionary(child => ((YamlScalarNode)child.Key).Value!, child => ((YamlScalarNode)child.Value).Value!);

    [GeneratedRegex(@"\$\((\w+)\)")]
    private static partial Regex Reference();
}
