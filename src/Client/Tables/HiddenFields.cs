using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using System.Runtime.CompilerServices;
using System.Text.Json.Serialization.Metadata;

namespace RaftCluster.Client;

/// <summary>
/// Tells <c>Total => Price * Count</c> from <c>Balance => _cents / 100m</c>, by the fields that their IL loads. The
/// second shows a field that no read of a row fills.
/// </summary>
[RequiresUnreferencedCode(WebJson.UsesReflection)]
[RequiresDynamicCode(WebJson.UsesReflection)]
internal static class HiddenFields
{
    /// <summary>Whether a property without a setter has data of its own.</summary>
    /// <exception cref="NotSupportedException">The program has no IL.</exception>
    internal static bool AreShownBy(PropertyInfo getOnly, JsonTypeInfo owner)
    {
        // A property that only returns a field is checked itself, so others may be computed from it.
        var stored = owner
            .Properties.Where(static one => one.Get is not null)
            .SelectMany(one =>
                one.AttributeProvider switch
                {
                    FieldInfo field => [field],
                    PropertyInfo data
                        when one.Set is not null || one.AssociatedParameter is not null || IsField(data) => LoadedBy(
                        data,
                        owner.Type
                    ),
                    _ => [],
                }
            )
            .ToList();
        return IsField(getOnly)
            || LoadedBy(getOnly, owner.Type).Exists(field => !stored.Exists(field.HasSameMetadataDefinitionAs));
    }

    private static bool IsField(PropertyInfo property) => BackingFields.Of(property) is not null;

    /// <summary>The fields of the owner that a getter loads, also through the owner's methods and lambdas.</summary>
    private static List<FieldInfo> LoadedBy(PropertyInfo property, Type owner)
    {
        var types = new List<Type>();
        for (var type = owner; type is not null && type != typeof(object); type = type.BaseType)
        {
            types.Add(type);
        }

        bool IsOwn(Type? type) => type is not null && types.Exists(type.HasSameMetadataDefinitionAs);
        var (fields, methods) = (new List<FieldInfo>(), new List<MethodInfo>());
        Follow([property.GetMethod!]);
        for (var at = 0; at < methods.Count; at++)
        {
            foreach (var member in UsedBy(methods[at]))
            {
                if (member is FieldInfo field && IsOwn(field.DeclaringType))
                {
                    fields.Add(field);
                }
                else if (member is MethodInfo called && IsOwn(called.DeclaringType))
                {
                    var overrides = types.SelectMany(static type => type.GetMethods(BackingFields.Declared));
                    Follow([called, .. overrides.Where(one => called.IsVirtual && one.Name == called.Name)]);
                }
                else if (
                    member is ConstructorInfo { DeclaringType: { } closureOrIterator }
                    && closureOrIterator.IsDefined(typeof(CompilerGeneratedAttribute))
                )
                {
                    Follow(closureOrIterator.GetMethods(BackingFields.Declared));
                }
            }
        }

        return fields;

        void Follow(MethodInfo[] found) =>
            methods.AddRange(Array.FindAll(found, one => !methods.Exists(one.HasSameMetadataDefinitionAs)));
    }

    // Every byte is tried as an instruction. Within an operand, the next four are hardly ever a member's token.
    private static IEnumerable<System.Reflection.MemberInfo?> UsedBy(MethodInfo method)
    {
        const byte LoadField = 0x7B,
            LoadFieldAddress = 0x7C,
            Call = 0x28,
            CallVirtual = 0x6F,
            NewObject = 0x73,
            Prefix = 0xFE,
            LoadFunction = 0x06;

        var code = method.GetMethodBody()?.GetILAsByteArray() ?? [];
        for (var at = 0; at < code.Length - 4; at++)
        {
            if (
                code[at] is LoadField or LoadFieldAddress or Call or CallVirtual or NewObject
                || (at > 0 && code[at - 1] is Prefix && code[at] is LoadFunction)
            )
            {
                yield return Resolve(method, BitConverter.ToInt32(code, at + 1));
            }
        }
    }

    private static System.Reflection.MemberInfo? Resolve(MethodInfo user, int token)
    {
        try
        {
            return user.Module.ResolveMember(
                token,
                user.DeclaringType!.GetGenericArguments(),
                user.GetGenericArguments()
            );
        }
        catch (Exception noToken) when (noToken is ArgumentException or BadImageFormatException)
        {
            return null;
        }
    }
}
