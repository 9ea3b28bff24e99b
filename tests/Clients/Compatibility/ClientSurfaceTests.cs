using System.Globalization;
using System.Reflection;
using System.Runtime.CompilerServices;
using System.Runtime.Loader;

namespace RaftCluster.Tests.Compatibility;

/// <summary>A program that was compiled against a released client finds everything that it could use.</summary>
public sealed class ClientSurfaceTests
{
    private const BindingFlags Declared =
        BindingFlags.Public
        | BindingFlags.NonPublic
        | BindingFlags.Instance
        | BindingFlags.Static
        | BindingFlags.DeclaredOnly;

    [Theory]
    [InlineData("0.1.0", "client", "RaftCluster.Client")]
    [InlineData("0.2.0", "client", "RaftCluster.Client")]
    [InlineData("0.3.0", "client", "RaftCluster.Client")]
    [InlineData("0.3.0", "RaftCluster.Replica")]
    [InlineData("0.3.0", "RaftCluster.Extensions.Caching")]
    [InlineData("0.3.0", "RaftCluster.Extensions.Configuration")]
    [InlineData("0.3.0", "DistributedLock.RaftCluster")]
    [InlineData("0.3.0", "RaftCluster.Testing")]
    [InlineData("0.4.0", "client", "RaftCluster.Client")]
    [InlineData("0.4.0", "RaftCluster.Replica")]
    [InlineData("0.4.0", "RaftCluster.Extensions.Configuration")]
    [InlineData("0.5.0", "client", "RaftCluster.Client")]
    [InlineData("0.5.0", "RaftCluster.Extensions.Configuration")]
    [InlineData("0.6.0", "client", "RaftCluster.Client")]
    [InlineData("0.6.0", "RaftCluster.Testing")]
    [InlineData("0.7.0", "client", "RaftCluster.Client")]
    [InlineData("0.7.0", "RaftCluster.AspNetCore.DataProtection")]
    [InlineData("0.7.0", "RaftCluster.Extensions.Configuration")]
    public void Every_public_type_and_member_of_a_release_is_there(
        string version,
        string file,
        string? assembly = null
    ) => Assert.Empty(Missing(version, file, Assembly.Load(assembly ?? file)));

    [Fact]
    public void Every_public_member_of_the_Aspire_package_is_there()
    {
        const string Package = "RaftCluster.Aspire.Hosting";
        var project = Path.Combine(Repository.Root, "src/Integrations/Aspire");
        var built = Path.Combine(project, $"bin/Release/net11.0/{Package}.dll");
        Assert.SkipUnless(File.Exists(built), "The solution is not built in Release.");

        // The tests do not reference Aspire's many packages, so those are found beside the assembly.
        var libraries = Directory.GetFiles(Path.GetDirectoryName(built)!, "*.dll").ToList();
        var context = new AssemblyLoadContext(Package);
        context.Resolving += (_, name) =>
            libraries.Find(path => Path.GetFileNameWithoutExtension(path) == name.Name) is { } path
                ? context.LoadFromAssemblyPath(path)
                : null;

        Assert.Empty(Missing("0.3.0", Package, context.LoadFromAssemblyPath(built)));
    }

    private static IEnumerable<string> Missing(string version, string file, Assembly assembly)
    {
        var released = File.ReadAllLines(Path.Combine(Repository.Root, "tests/Compatibility", version, $"{file}.txt"));
        Assert.NotEmpty(released);
        return released.Except(assembly.GetExportedTypes().SelectMany(type => Shape(type).Concat(Members(type))));
    }

    private static IEnumerable<string> Shape(Type type)
    {
        var name = Name(type);
        var kind = type switch
        {
            { IsEnum: true } => "enum",
            { IsInterface: true } => "interface",
            { IsValueType: true } => "struct",
            _ => type.BaseType == typeof(MulticastDelegate) ? "delegate" : "class",
        };
        yield return $"{kind} {name}";
        yield return $"{name} {(!type.IsAbstract ? "may be made" : type.IsSealed ? "is static" : "is abstract or may be made")}";
        if (!type.IsSealed)
        {
            yield return $"{name} may be derived from";
        }

        for (var above = type.BaseType; above is not null; above = above.BaseType)
        {
            yield return $"{name} is a {Name(above)}";
        }

        foreach (var implemented in type.GetInterfaces())
        {
            yield return $"{name} is a {Name(implemented)}";
        }

        if (type.IsAbstract)
        {
            var toImplement = type.GetMethods(Declared).Count(one => one.IsAbstract);
            yield return $"{name} has no more to be implemented than {toImplement} members";
        }
    }

    private static IEnumerable<string> Members(Type type)
    {
        var name = Name(type);
        foreach (var field in type.GetFields(Declared).Where(one => one.IsPublic))
        {
            var value = field.IsLiteral
                ? " = " + Convert.ToString(field.GetRawConstantValue(), CultureInfo.InvariantCulture)
                : "";
            yield return $"{name}.{field.Name}: {(field.IsStatic ? "static " : "")}{Name(field.FieldType)}{value}";
        }

        foreach (var constructor in type.GetConstructors(Declared).Where(IsVisible))
        {
            yield return $"{Modifiers(constructor)}new {name}({Parameters(constructor)})";
        }

        foreach (var method in type.GetMethods(Declared).Where(IsVisible))
        {
            var generic = method.IsGenericMethodDefinition
                ? $"<{string.Join(", ", method.GetGenericArguments().Select(Name))}>"
                : "";
            var init = method.ReturnParameter.GetRequiredCustomModifiers().Contains(typeof(IsExternalInit))
                ? " (init)"
                : "";
            yield return $"{Modifiers(method)}{name}.{method.Name}{generic}({Parameters(method)}): {Name(method.ReturnType)}{init}";
            if (!type.IsSealed && method is { IsVirtual: true, IsFinal: false })
            {
                yield return $"{name}.{method.Name}{generic}({Parameters(method)}) may be overridden";
            }
        }

        // A property that becomes required breaks every program that leaves it out.
        foreach (
            var property in type.GetProperties(Declared)
                .Where(one => IsVisible(one.SetMethod) && !one.IsDefined(typeof(RequiredMemberAttribute)))
        )
        {
            yield return $"{name}.{property.Name} need not be given";
        }
    }

    private static bool IsVisible(MethodBase? method) =>
        method is { IsPublic: true } or { IsFamily: true } or { IsFamilyOrAssembly: true };

    private static string Modifiers(MethodBase method) =>
        (method.IsPublic ? "" : "protected ") + (method.IsStatic ? "static " : "");

    private static string Parameters(MethodBase method) =>
        string.Join(
            ", ",
            method
                .GetParameters()
                .Select(one =>
                    $"{(one.IsDefined(typeof(ParamArrayAttribute), false) ? "params " : one.IsOut ? "out " : "")}{Name(one.ParameterType)} {one.Name}"
                    + (
                        one.HasDefaultValue
                            ? " = "
                                + (
                                    Convert.ToString(one.RawDefaultValue, CultureInfo.InvariantCulture)
                                        is { Length: > 0 } given
                                        ? given
                                        : "default"
                                )
                            : ""
                    )
                )
        );

    private static string Name(Type type)
    {
        if (type.IsGenericParameter)
        {
            return type.Name;
        }

        if (type.IsByRef)
        {
            return "ref " + Name(type.GetElementType()!);
        }

        if (type.IsArray)
        {
            return Name(type.GetElementType()!) + "[]";
        }

        if (Nullable.GetUnderlyingType(type) is { } inner)
        {
            return Name(inner) + "?";
        }

        var whole = type.IsNested
            ? Name(type.DeclaringType!).Split('<')[0] + "." + type.Name
            : type.Namespace + "." + type.Name;
        return type.IsGenericType
            ? $"{whole.Split('`')[0]}<{string.Join(", ", type.GetGenericArguments().Select(Name))}>"
            : whole;
    }
}
