# CEL expressions by type. `self` has the `typedFields` of crds.yaml; a policy binds it with `[...].all(self, ...)`.
celShown: ["'=' + $celString", "'=' + $celString", string($celInt), string($celBool), string($celDouble), "'%s'.format([$celAny])"]
celAny: [$celInt, $celString, $celBool, $celDouble, $celInts, $celStrings, $celDuration, $celTime, "null", 1u, "b'a'", self.m]
celInt:
  - self.i
  - $celSmall
  - $celSmall
  - "9223372036854775807"
  - ($celInt $celArithmetic $celInt)
  - size($celString)
  - $celInts.size()
  - $celInts[$celSmall]
  - $celInts.$celFold()
  - $celInts.indexOf($celInt)
  - $celString.indexOf($celText)
  - $celString.lastIndexOf($celText, $celSmall)
  - int($celAny)
  - "($celBool ? $celInt : $celSmall)"
  - $celQuantity.asInteger()
  - $celQuantity.compareTo($celQuantity)
  - $celTime.$celTimePart()
  - $celTime.getHours('Europe/Berlin')
  - $celDuration.getMinutes()
  - cidr($celAddress).prefixLength()
  - semver($celVersion, true).minor()
  - $celInts.first().orValue(7)
celSmall: ["0", "1", "2", "(-1)", "5"]
celArithmetic: [+, "-", "*", /, "%"]
celFold: [sum, min, max]
celTimePart: [getFullYear, getMonth, getDayOfWeek, getDayOfYear, getDate, getMilliseconds]
celDouble: [self.d, "0.1", "1e21", "1e-7", "100000000.0", ($celDouble / $celDouble), ($celDouble - $celDouble), double($celAny),
  $celQuantity.asApproximateFloat()]
celText: ["'a'", "''", "'a b'", "' A,é '", "'12'", "'1.5'", "'true'"]
celString:
  - self.s
  - $celText
  - $celText
  - self.absent
  - self.?absent.orValue($celText)
  - self.m[$celText]
  - self.m[?$celText].optMap(x, x + x).orValue('')
  - $celStrings[$celSmall]
  - $celStrings.max()
  - "($celBool ? $celString : $celString)"
  - string(bytes($celString))
  - ($celString + $celString)
  - $celString.$celTransform()
  - $celString.substring($celSmall)
  - $celString.substring($celSmall, $celSmall)
  - $celString.charAt($celSmall)
  - $celString.replace($celText, $celText)
  - $celString.find($celPattern)
  - $celStrings.join($celText)
  - string($celAny)
  - strings.quote($celString)
  - "$celFormat.format([$celAny])"
  - url($celUrl).$celUrlPart()
  - string(ip($celAddress))
  - string(cidr($celAddress).masked())
  - format.$celNamedFormat().validate($celString).orValue(['valid'])[0]
celTransform: [lowerAscii, upperAscii, trim]
celFormat: ["'%s'", "'%d'", "'%.2f'", "'%e'", "'%x'", "'%b'", "'%o'", "'%s %s'"]
celPattern: ["'[a-z]+'", "'^a'", "'\\\\d*'", "'('", self.s]
celUrl: ["'https://a.invalid:80/a%20b?c=d#e'", "'/a b'", "'https://[::1]/'", "'a'", "'//a/b'"]
celUrlPart: [getScheme, getHost, getHostname, getPort, getEscapedPath]
celAddress: ["'192.0.2.1'", "'192.0.2.1/24'", "'2001:DB8::1'", "'2001:db8::/32'", "'::ffff:192.0.2.1'", "'192.0.02.1'", self.s]
celVersion: ["'1.2.3'", "'v1.02'", "'1.2.3-a.1+b'", self.s]
celNamedFormat: [dns1123Label, dns1035LabelPrefix, qualifiedName, labelValue, uri, uuid, byte, date, datetime]
celQuantity: ["quantity('1Ki')", "quantity('1500m')", "quantity('100E')", quantity($celString), $celQuantity.add($celInt),
  $celQuantity.sub($celQuantity)]
# kube-apiserver fails if the right side of `==` is a result of `add` or `sub`.
celParsedQuantity: ["quantity('1Ki')", "quantity('1500m')", "quantity('100E')", quantity($celString)]
celDuration: ["duration('90m')", "duration('-1.5s')", duration($celString), ($celTime - $celTime)]
celTime: ["timestamp('2001-02-03T04:05:06.007Z')", "timestamp('2001-12-31T23:00:00-02:00')", timestamp($celInt), ($celTime + $celDuration)]
celInts:
  - self.l
  - "[1, 2]"
  - ($celInts + $celInts)
  - $celInts.filter(x, x > $celSmall)
  - $celInts.map(x, x * $celInt)
  - $celInts.transformList(k, x, k + x)
  - $celInts.$celListFunction()
  - $celInts.slice($celSmall, $celSmall)
  - lists.range($celSmall)
  - "[$celInts, [1]].flatten()"
celListFunction: [sort, distinct, reverse]
celStrings: [self.t, "['b', 'a']", $celString.split($celText), $celString.findAll($celPattern), "self.m.map(k, k)",
  ($celStrings + $celStrings), "$celStrings.sortBy(x, x.size())", "[?self.?absent]", "$celString.split($celText, 2)",
  "$celStrings.map(x, x + $celString)", "self.m.transformMap(k, v, v + k).transformList(k, v, v)", $celStrings.$celListFunction()]
celComparison: ["==", "!=", "<", ">="]
celBool:
  - has(self.absent)
  - ($celInt $celComparison $celInt)
  - ($celInt < $celDouble)
  - ($celString $celComparison $celString)
  - (dyn($celAny) == $celAny)
  - ($celStrings == $celStrings)
  - ($celBool && $celBool)
  - ($celBool || $celBool)
  - "!$celBool"
  - ($celInt in $celInts)
  - ($celString in self.m)
  - $celInts.$celQuantifier(x, x < $celInt)
  - $celStrings.$celQuantifier(x, x.contains($celString))
  - self.m.$celQuantifier(k, v, k < v)
  - $celInts.isSorted()
  - sets.$celSetFunction($celInts, $celInts)
  - $celString.matches($celPattern)
  - $celString.endsWith($celString)
  - isURL($celUrl)
  - isQuantity($celString)
  - isSemver($celVersion)
  - ip.isCanonical($celAddress)
  - ip($celAddress).isGlobalUnicast()
  - cidr($celAddress).containsIP($celAddress)
  - cidr($celAddress).containsCIDR($celAddress)
  - (url($celUrl) == url($celString))
  - ($celQuantity == $celParsedQuantity)
  - matches($celString, $celPattern)
  - $celQuantity.isInteger()
  - (type($celAny) == int)
celQuantifier: [all, exists, exists_one]
celSetFunction: [contains, intersects, equivalent]
